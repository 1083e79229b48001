---- MODULE Stream ----
(* The receiver of an event stream, written from its contract and not from model/client.py. An event arrives directly or as a line. *)
EXTENDS Integers, Sequences
CONSTANTS Events, Deltas
VARIABLES ledger,    \* the deltas of the events, in order, starting at seq 0
          total,     \* their sum
          last_call  \* the latest operation, its result, and the seq that it acknowledged
vars == <<ledger, total, last_call>>

NextSeq == Len(ledger)
Returns(operation, result) == last_call' = <<operation, result, 0>>
Accept(operation, seq, result) ==
  IF operation = "consume_line" THEN last_call' = <<operation, "ACK", seq>> ELSE Returns(operation, result)

New(operation, delta) ==
  /\ NextSeq < Events
  /\ ledger' = Append(ledger, delta)
  /\ total' = total + delta
  /\ Accept(operation, NextSeq, "True")

Known(operation, seq, delta) ==
  /\ IF ledger[seq + 1] = delta THEN Accept(operation, seq, "False") ELSE Returns(operation, "Conflict")
  /\ UNCHANGED <<ledger, total>>

Refused ==
  /\ Returns("apply_event", "Gap") \/ Returns("consume_line", "Gap") \/ Returns("consume_line", "BadLine")
  /\ UNCHANGED <<ledger, total>>

Init == ledger = <<>> /\ total = 0 /\ last_call = <<"", "", 0>>
Next == \/ \E operation \in {"apply_event", "consume_line"}, delta \in Deltas :
             New(operation, delta) \/ \E seq \in 0..(NextSeq - 1) : Known(operation, seq, delta)
        \/ Refused
Spec == Init /\ [][Next]_vars
====
