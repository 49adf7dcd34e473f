---------------------------- MODULE RepairModel ----------------------------
(* Finite parts of Repair.tla for TLC. The configuration replaces `Running` of Model.tla by `Started`. *)
EXTENDS Model, Repair

(* `corrupt` has the nodes whose entries after `base` may become corrupt. *)
RepairEntries == [corrupt |-> {1, 2}, campaigns |-> {23},
                  limits |-> [Campaign |-> 1, Propose |-> 1, Corrupt |-> 2]]
RepairRounds == [changed |-> TRUE, voters |-> {{2, 3}}, base |-> 4, corrupt |-> {2}, campaigns |-> {22, 23},
                 followers |-> {2, 3}, limits |-> [Campaign |-> 1, Propose |-> 1, StepDown |-> 1, Corrupt |-> 1]]
RepairChanges == [voters |-> {{2, 3}}, corrupt |-> {1}, campaigns |-> {23},
                  limits |-> [Campaign |-> 1, ChangeMembership |-> 1, Corrupt |-> 1]]
RepairLostDisk == [corrupt |-> {1}, faulty |-> {2}, limits |-> [Propose |-> 1, LoseDisk |-> 1, Corrupt |-> 1]]
RepairSnapshots == [corrupt |-> {1}, campaigns |-> {22}, followers |-> {2, 3},
                    limits |-> [Campaign |-> 1, Propose |-> 1, TakeSnapshot |-> 1, Corrupt |-> 1]]

(* The stored commit index is as old as it can be, so it prevents no truncation. *)
Corruptions(s) == UNION {Corrupt(s, i, Max(B.base, Length(s.snapshot))) : i \in B.base + 1..Length(s.log)}

Take(outcome) == Move(outcome.node) /\ repair' = [repair EXCEPT ![outcome.node.id] = outcome.repair]

RepairModelInit == ModelInit /\ repair = [n \in Nodes |-> WithGaps({})]

RepairModelNext ==
  \/ ModelNext /\ UNCHANGED repair
  \/ /\ ~IsForming /\ UrgentResults = {}
     /\ \/ \E n \in Nodes \ Started : \E outcome \in Repairs(node[n]) : Take(outcome) /\ UNCHANGED left
        \/ /\ left.Corrupt > 0 /\ left' = [left EXCEPT !.Corrupt = @ - 1]
           /\ \E n \in B.corrupt : \E outcome \in Corruptions(node[n]) : Take(outcome)

-----------------------------------------------------------------------------
(* Broken variants *)

Always1(a) == TRUE
CannotRead(p, e) == e.index > p.purged /\ (~Holds(p, e) \/ e.index \in repair[p.id].gaps)
MembersAndVote(s) == (Before(s).members \cup Effective(s).members \cup {NodeOf(s.vote.leader)}) \ {s.id}
=============================================================================
