-------------------------------- MODULE Logs --------------------------------
(* The values of the protocol: leaderships, votes, logs and memberships. *)
EXTENDS Naturals, Sequences, FiniteSets

Max(a, b) == IF a < b THEN b ELSE a
Min(a, b) == IF a < b THEN a ELSE b
Least(numbers) == CHOOSE a \in numbers : \A b \in numbers : a <= b
Range(sequence) == {sequence[i] : i \in DOMAIN sequence}

(* Nodes are 1 to 9, so a leadership is one number, ordered by term and then by node: 52 is node 2 in
   term 5. A vote is `elected` where the library says `isCommitted`. *)
Leadership(term, n) == 10 * term + n
TermOf(leader) == leader \div 10
NodeOf(leader) == leader % 10
Vote(leader, elected) == [leader |-> leader, elected |-> elected]

RuleAllows(rule, new, old) ==
  IF new.leader = old.leader THEN new.elected \/ ~old.elected
  ELSE IF rule = "manyPerTerm" \/ TermOf(new.leader) # TermOf(old.leader)
       THEN new.leader > old.leader
       ELSE new.elected /\ ~old.elected

(* A log has the leadership that wrote each entry, and the memberships among the entries. Indexes start
   at 1, the library's at 0. Payloads are left out: a leadership is held once and only appends, so a
   position determines its entry. *)
Entries(leaders, memberships) == [leaders |-> leaders, memberships |-> memberships]
NoEntries == Entries(<<>>, <<>>)
Length(log) == Len(log.leaders)
LeaderAt(log, i) == IF i \in DOMAIN log.leaders THEN log.leaders[i] ELSE 0
Position(log, i) == [leader |-> LeaderAt(log, i), index |-> i]
Last(log) == Position(log, Length(log))
IsAtLeast(p, q) == p.leader > q.leader \/ (p.leader = q.leader /\ p.index >= q.index)
Join(a, b) == Entries(a.leaders \o b.leaders, a.memberships \o b.memberships)

(* The entries `first` through `last` of a piece of a log that starts after the index `base`. *)
Part(piece, base, first, last) ==
  IF last < first THEN NoEntries
  ELSE Entries(SubSeq(piece.leaders, first - base, last - base),
               SelectSeq(piece.memberships, LAMBDA c : first <= c.index /\ c.index <= last))
Prefix(log, i) == IF i >= Length(log) THEN log ELSE Part(log, 0, 1, i)
Agree(a, b, i) ==
  i <= Length(a) /\ i <= Length(b) /\ SubSeq(a.leaders, 1, i) = SubSeq(b.leaders, 1, i)
IsPrefix(a, b) == Agree(a, b, Length(a))

(* A membership has its `index`, one or two `configs` of voters, its `members`, and for each node the
   incarnation that it has `named`, or 0. Members that are not voters are learners. *)
Voters(c) == UNION Range(c.configs)
IsJoint(c) == Len(c.configs) = 2
IsMajority(nodes, voters) == 2 * Cardinality(nodes \cap voters) > Cardinality(voters)
IsQuorum(nodes, c) == \A voters \in Range(c.configs) : IsMajority(nodes, voters)
=============================================================================
