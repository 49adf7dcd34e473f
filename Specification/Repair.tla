------------------------------- MODULE Repair -------------------------------
(* Corrupt entries and their repair from peers, as in the section Repair of the page Protocol.

   A gap keeps its log IDs, so it stays in the node's log here. A node that finds one while it runs only
   sends less than Raft.tla allows. One that starts with a gap takes no action of Raft.tla until it has none.

   A response describes its sender at one moment after its round began. Any steps of other nodes can come
   between two responses, and before the decision that relies on them. *)
EXTENDS Raft

VARIABLE repair  \* for each node, its corrupt indexes and what it has learned about the first of them

WithGaps(gaps) ==
  [gaps |-> gaps,
   retired |-> {},  \* round one: the authors that can no longer commit the entry
   lacking |-> {},  \* round two: the voters that lack it
   contradicted |-> FALSE]

Started == {n \in Nodes : repair[n].gaps = {}}
Gap(s) == Position(s.log, Least(repair[s.id].gaps))
Before(s) == MembershipBack(Prefix(s.log, Gap(s).index - 1), 0)

Holds(p, e) == e.index > p.purged /\ LeaderAt(p.log, e.index) = e.leader
Lacks(p, e) == e.index > p.purged /\ LeaderAt(p.log, e.index) # e.leader

(* The value of an action is a set of these. The writes of a repair are durable before the node goes on. *)
Repaired(s, gaps) ==
  [node |-> [s EXCEPT !.disk = [vote |-> s.vote, log |-> s.log]], repair |-> WithGaps(gaps)]
Learned(s, r) == [node |-> s, repair |-> r]

Corrupt(s, i, commit) ==
  UNION {When(i \in t.purged + 1..Length(t.log), Repaired(t, repair[s.id].gaps \cup {i})) :
           t \in Restart(s, commit, Length(s.snapshot))}

-----------------------------------------------------------------------------
(* Copies *)

Fetch(s, p) ==
  When(Holds(p, Gap(s)) /\ Gap(s).index \notin repair[p.id].gaps /\ ~IsWitness(p.id),
       Repaired(s, repair[s.id].gaps \ {Gap(s).index}))

Raised(old, new) == IF RuleAllows(cluster.rule, new, old) THEN new ELSE old
ByLastEntry(s, p) == Raised(s.vote, Vote(Last(p.snapshot).leader, TRUE))

(* A later leadership than that of the snapshot's last entry may have committed it. *)
SnapshotVote(s, p) == Raised(ByLastEntry(s, p), p.vote)

FetchSnapshot(s, p) ==
  LET i == Length(p.snapshot)
      t == [s EXCEPT !.vote = SnapshotVote(s, p), !.snapshot = p.snapshot,
                     !.commit = Max(@, i), !.applied = i, !.purged = i]
  IN When(i >= Gap(s).index /\ ~IsWitness(p.id),
          IF Contains(s.log, p.snapshot) THEN Repaired(t, {k \in repair[s.id].gaps : k > i})
          ELSE Repaired([t EXCEPT !.log = p.snapshot], {}))

-----------------------------------------------------------------------------
(* Truncation *)

Contradicts(p, e) == Lacks(p, e) /\ (p.commit >= e.index \/ LeaderAt(p.log, p.commit) > e.leader)

HearContradiction(s, p) ==
  When(Contradicts(p, Gap(s)), Learned(s, [WithGaps(repair[s.id].gaps) EXCEPT !.contradicted = TRUE]))

(* A leader commits only at its own entries, so no others can count what this node acknowledged. *)
Authors(s) == {NodeOf(s.log.leaders[i]) : i \in Gap(s).index..Length(s.log)} \ {s.id}
HaveRetired(s) == Authors(s) \subseteq repair[s.id].retired

HearAuthor(s, p) ==
  When(p.id \in Authors(s) /\ (~IsLeader(p) \/ Lacks(p, Gap(s))),
       Learned(s, [repair[s.id] EXCEPT !.retired = @ \cup {p.id}]))

IsRoundTwo(s) == HaveRetired(s)
IsNamedVoter(p, c) == p.id \in Voters(c) /\ c.named[p.id] = p.incarnation

HearVoter(s, p) ==
  When(IsRoundTwo(s) /\ IsNamedVoter(p, Before(s)) /\ Lacks(p, Gap(s)),
       Learned(s, [repair[s.id] EXCEPT !.lacking = @ \cup {p.id}]))

IsUncommitted(s) ==
  \/ repair[s.id].contradicted
  \/ /\ HaveRetired(s) /\ Before(s) # NoMembership
     /\ \A voters \in Range(Before(s).configs) : ~IsMajority(Nodes \ repair[s.id].lacking, voters)

Discard(s) ==
  When(s.commit < Gap(s).index /\ IsUncommitted(s),
       Repaired([s EXCEPT !.log = Prefix(@, Gap(s).index - 1)], {}))

-----------------------------------------------------------------------------
Responses(s, p) ==
  Fetch(s, p) \cup FetchSnapshot(s, p) \cup HearContradiction(s, p) \cup HearAuthor(s, p) \cup HearVoter(s, p)

Repairs(s) ==
  Discard(s) \cup IF repair[s.id].contradicted THEN {}
                  ELSE UNION {Responses(s, node[n]) : n \in Nodes \ {s.id}}
=============================================================================
