from fencepost import LeaseQueue, Ticket


def test_a_subclass_can_ask_which_job_a_ticket_holds():
    class Steps(LeaseQueue):
        def step(self, state, ticket):
            return state, self._held(state, ticket) is not None

    model = Steps()
    queued, _ = model.put(model.empty, "a")
    ((claimed, _),) = model.claim(queued, Ticket(1))
    assert model.step(claimed, Ticket(1)) == (claimed, True)
    assert model.step(claimed, Ticket(2)) == (claimed, False)
