---- MODULE Stream ----
(* The receiver of an event stream, written from its contract and not from model/stream.py: an event, by itself or as a line. *)
EXTENDS Integers, Sequences
CONSTANTS Events, Deltas
VARIABLES ledger,  \* the changes of the events from 0 on
          total,   \* their sum
          said     \* the latest operation, what it answered, and which event it acknowledged
vars == <<ledger, total, said>>

Next0 == Len(ledger)
Answer(operation, word) == said' = <<operation, word, 0>>
Accept(operation, seq, word) ==
  IF operation = "consume_line" THEN said' = <<operation, "ACK", seq>> ELSE Answer(operation, word)

New(operation, delta) ==
  /\ Next0 < Events
  /\ ledger' = Append(ledger, delta)
  /\ total' = total + delta
  /\ Accept(operation, Next0, "True")

Known(operation, seq, delta) ==
  /\ IF ledger[seq + 1] = delta THEN Accept(operation, seq, "False") ELSE Answer(operation, "Conflict")
  /\ UNCHANGED <<ledger, total>>

Refused ==
  /\ Answer("apply_event", "Gap") \/ Answer("consume_line", "Gap") \/ Answer("consume_line", "BadLine")
  /\ UNCHANGED <<ledger, total>>

Init == ledger = <<>> /\ total = 0 /\ said = <<"", "", 0>>
Next == \/ \E operation \in {"apply_event", "consume_line"}, delta \in Deltas :
             New(operation, delta) \/ \E seq \in 0..(Next0 - 1) : Known(operation, seq, delta)
        \/ Refused
Spec == Init /\ [][Next]_vars
====
