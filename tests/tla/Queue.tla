---- MODULE Queue ----
(* The lease queue, written from its contract and not from model/worker.py. There is no clock: an operation may come at any
   time at which a row changes its meaning, or one millisecond before or after it. *)
EXTENDS Integers, Sequences, FiniteSets
CONSTANTS NJobs, Owners, Budgets, Ttls, Leases, NRedrives
VARIABLES jobs,      \* the rows of jobs, in the order of seq
          redrives,  \* the audit rows
          last_call  \* the latest operation and its result; for a ticket, the job, token and attempt
vars == <<jobs, redrives, last_call>>

Start == 1000
None == 0            \* NULL, as an owner or a time
Rows == DOMAIN jobs
Min(S) == CHOOSE x \in S : \A y \in S : x <= y
Max(S) == CHOOSE x \in S : \A y \in S : x >= y
Returns(operation, result) == last_call' = <<operation, result, 0, 0, 0>>

Live(job) == job.status \in {"pending", "leased"}
Instants == UNION {{jobs[k].deadline, IF jobs[k].status = "leased" THEN jobs[k].until ELSE jobs[k].available}
                   : k \in {k \in Rows : Live(jobs[k])}}
Times == LET all == IF Instants # {} THEN Instants
                    ELSE IF Rows = {} THEN {Start} ELSE {Max({jobs[k].available : k \in Rows})}
         IN {instant + by : instant \in all, by \in {-1, 0, 1}}

Free(job, now) == job.status = "pending" \/ (job.status = "leased" /\ job.until <= now)
Dead(job, why) == [job EXCEPT !.status = "dead", !.owner = None, !.until = None, !.reason = why]

Enqueue(now, ttl, budget) ==
  /\ Len(jobs) < NJobs
  /\ jobs' = Append(jobs, [status |-> "pending", attempts |-> 0, budget |-> budget, token |-> 0, available |-> now,
                           deadline |-> now + ttl, owner |-> None, until |-> None, reason |-> ""])
  /\ Returns("enqueue", "True")
  /\ UNCHANGED redrives

EnqueueAgain ==
  /\ Rows # {}
  /\ Returns("enqueue", "False") \/ Returns("enqueue", "Conflict")
  /\ UNCHANGED <<jobs, redrives>>

Quarantined(now) == [k \in Rows |-> LET job == jobs[k] IN
                  IF ~Free(job, now) THEN job
                  ELSE IF job.deadline <= now THEN Dead(job, "deadline")
                  ELSE IF job.attempts >= job.budget THEN Dead(job, "exhausted") ELSE job]

Claim(owner, now, lease) ==
  LET rows == Quarantined(now)
      due == {k \in Rows : Free(rows[k], now) /\ (rows[k].status = "leased" \/ rows[k].available <= now)}
      first == Min(due)
  IN /\ IF due = {} THEN jobs' = rows /\ Returns("claim", "None")
        ELSE /\ jobs' = [rows EXCEPT ![first] = [@ EXCEPT
                  !.status = "leased", !.attempts = @ + 1, !.token = @ + 1, !.owner = owner,
                  !.until = Min({now + lease, rows[first].deadline}), !.reason = ""]]
             /\ last_call' = <<"claim", "ticket", first, rows[first].token + 1, rows[first].attempts + 1>>
     /\ UNCHANGED redrives

Finish(k, outcome, now, delay) ==   \* with the latest ticket
  LET job == jobs[k]
      free == [job EXCEPT !.owner = None, !.until = None, !.available = now]
      after == CASE outcome = "ok" -> [free EXCEPT !.status = "done", !.reason = ""]
                 [] outcome = "permanent" -> Dead(free, "permanent")
                 [] outcome = "retry" /\ job.attempts >= job.budget -> Dead(free, "exhausted")
                 [] outcome = "retry" /\ job.attempts < job.budget /\ now + delay >= job.deadline -> Dead(free, "deadline")
                 [] OTHER -> [free EXCEPT !.status = "pending", !.available = now + delay, !.reason = "retry"]
  IN /\ job.status = "leased" /\ now < job.until /\ now < job.deadline
     /\ jobs' = [jobs EXCEPT ![k] = after]
     /\ Returns("finish", after.status)
     /\ UNCHANGED redrives

FinishLate ==                        \* with any other ticket, or too late
  /\ Rows # {}
  /\ Returns("finish", "False")
  /\ UNCHANGED <<jobs, redrives>>

Redrive(k, now, ttl) ==
  /\ jobs[k].status = "dead" /\ Len(redrives) < NRedrives
  /\ redrives' = Append(redrives, [job |-> k, token |-> jobs[k].token, at |-> now])
  /\ jobs' = [jobs EXCEPT ![k] = [@ EXCEPT !.status = "pending", !.attempts = 0, !.available = now,
                                           !.deadline = now + ttl, !.reason = ""]]
  /\ Returns("redrive", "True")

RedriveAlive ==
  /\ \E k \in Rows : jobs[k].status # "dead"
  /\ Returns("redrive", "ValueError")
  /\ UNCHANGED <<jobs, redrives>>

Claims == \E owner \in 1..Owners, now \in Times, lease \in Leases : Claim(owner, now, lease)
Others ==
  \/ \E now \in Times, ttl \in Ttls, budget \in Budgets : Enqueue(now, ttl, budget)
  \/ \E k \in Rows : jobs[k].status = "leased" /\ LET last == jobs[k].until - 1 IN
       \/ \E outcome \in {"ok", "retry", "permanent"}, now \in Times : Finish(k, outcome, now, 0)
       \/ \E by \in {-1, 0, 1} : Finish(k, "retry", last, jobs[k].deadline - last + by)
  \/ \E k \in Rows, now \in Times, ttl \in Ttls : Redrive(k, now, ttl)
  \/ EnqueueAgain \/ FinishLate \/ RedriveAlive

Init == jobs = <<>> /\ redrives = <<>> /\ last_call = <<"", "", 0, 0, 0>>
Next == Claims \/ Others
Spec == Init /\ [][Next]_vars

(* States that differ by a shift of all times, or by renaming the owners, are equivalent. *)
States ==
  LET times == {jobs[k].available : k \in Rows} \cup {redrives[k].at : k \in DOMAIN redrives}
      by == IF times = {} THEN 0 ELSE Start - Min(times)
      first(owner) == Min({k \in Rows : jobs[k].owner = owner})
      name(owner) == Cardinality({jobs[k].owner : k \in 1..first(owner)} \ {None})
  IN <<[k \in Rows |-> [jobs[k] EXCEPT !.available = @ + by, !.deadline = @ + by,
                                       !.until = IF @ = None THEN None ELSE @ + by,
                                       !.owner = IF @ = None THEN None ELSE name(@)]],
       [k \in DOMAIN redrives |-> [redrives[k] EXCEPT !.at = @ + by]]>>
Canonical == <<States, last_call>>

(* If workers keep claiming, every job ends up done or dead, even if no worker ever finishes one. *)
Polled == Spec /\ WF_<<jobs, redrives>>(Claims)   \* fairness only for claims that change a row
Ends == \A k \in 1..NJobs : (k \in Rows) ~> (k \in Rows /\ jobs[k].status \in {"done", "dead"})
====
