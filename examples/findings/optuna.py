"""optuna 5.1: ``enqueue_trial``, ``ask`` and ``tell`` on one study, in RDBStorage on SQLite."""

from __future__ import annotations

from collections.abc import Iterator

import optuna

from fencepost import Call, Model, Raised

State = tuple[tuple[str, float | None], ...]
WAITING, RUNNING = ("WAITING", None), ("RUNNING", None)
optuna.logging.set_verbosity(optuna.logging.ERROR)


class Trials(Model):
    empty: State = ()

    def actions(self, state: State) -> Iterator[Call]:
        if len(state) < 2:
            yield from (Call("enqueue"), Call("ask"))
        yield from (Call("tell", (number, 1.0)) for number in range(len(state)))

    def enqueue(self, state: State) -> tuple[State, object]:
        return (*state, WAITING), None

    def ask(self, state: State) -> list[tuple[State, object]]:
        numbers = [number for number, trial in enumerate((*state, WAITING)) if trial == WAITING]
        return [((*state[:number], RUNNING, *state[number + 1 :]), number) for number in numbers]

    def tell(self, state: State, number: int, value: float) -> list[tuple[State, object]]:
        if state[number : number + 1] != (RUNNING,):
            return [(state, Raised(error)) for error in ("ValueError", "UpdateFinishedTrialError")]
        return [((*state[:number], ("COMPLETE", value), *state[number + 1 :]), None)]


MODEL = Trials()
ALONE = True  # Optuna's FAQ advises against SQLite for parallel optimization


def open(path: str) -> optuna.Study:
    storage = optuna.storages.RDBStorage(f"sqlite:///{path}?timeout=0", skip_compatibility_check=True)
    study = optuna.create_study(storage=storage, study_name="study", load_if_exists=True)
    study.close = storage.engine.dispose
    return study


def enqueue(study: optuna.Study) -> None:
    study.enqueue_trial({"x": 1})


def ask(study: optuna.Study) -> int:
    return study.ask().number


def tell(study: optuna.Study, number: int, value: float) -> None:
    study.tell(number, value)


def observe(path: str) -> State:
    return tuple((trial.state.name, trial.value) for trial in open(path).trials)
