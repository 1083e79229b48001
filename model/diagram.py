"""``python -m model.diagram`` prints the state machine of a job and the queue's guarantees, for the manual.

The diagram is not drawn by hand: it has an arrow for each change of a job's status that the model check finds.
"""

from collections import defaultdict
from collections.abc import Iterator

from .checker import Scope, one_job
from .guarantees import QUEUE_GUARANTEES

NO_ROW = "[*]"  # Mermaid's symbol for the start and the end


def markdown(scope: Scope) -> str:
    guarantees = [f"- {sentence[0].upper()}{sentence[1:]}." for sentence in QUEUE_GUARANTEES]
    return "\n".join(["```mermaid", "stateDiagram-v2", *_arrows(scope), "```", "", *guarantees])


def _arrows(scope: Scope) -> Iterator[str]:
    """Yield an arrow for each operation between two statuses, with the reasons that the operation writes."""
    reasons = defaultdict(set)
    for *_, step in scope.search().paths(scope.max_calls):
        if step.operation.is_transaction:
            for old_status, new_status, reason in step.jobs.moves():
                reasons[old_status, new_status, step.call.operation].add(reason)
    for (old_status, new_status, operation), found in reasons.items():
        listed = ", ".join(sorted(filter(None, found)))
        yield f"    {old_status or NO_ROW} --> {new_status or NO_ROW}: {operation}" + (f" ({listed})" if listed else "")


if __name__ == "__main__":
    print(markdown(one_job()))
