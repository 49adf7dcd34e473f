------------------------------- MODULE Model -------------------------------
(* Finite parts of Raft.tla for TLC. This module adds no behaviour: it only chooses among the actions,
   arguments, messages and losses that Raft.tla allows. *)
EXTENDS Raft, TLC

CONSTANT Bounds  \* one of the records below
VARIABLE left    \* how often each limited action may still be taken

(* A search starts with empty nodes. Unless `fromStart` is set, node 1 first forms the cluster without
   faults: it leads in term 1, and all founders commit its first entry. *)
Defaults ==
  [size |-> 3, founders |-> 1..3, witnesses |-> {}, rules |-> {"manyPerTerm"}, fromStart |-> FALSE,
   named |-> TRUE,         \* whether the bootstrap entry names all founders, or only its writer
   late |-> {},            \* the founders that take no part in forming
   changed |-> FALSE,      \* whether forming ends with a change to `voters` that removes all others
   grown |-> FALSE,        \* whether that change adds nodes, which it names at once
   wiped |-> {},           \* the nodes that lose their disks right after that
   base |-> 2,             \* appends start after this index; 0 where a node can be empty
   campaigns |-> 21..23,   \* the leaderships that nodes may campaign for: here, any node in term 2
   followers |-> 1..9,     \* the nodes that appends reach
   side |-> {},            \* the nodes that a partition separates from the others
   faulty |-> 1..9,        \* the nodes that may restart, lose their disks or be rolled back
   slow |-> {},            \* the nodes whose writes become durable one by one; those of others at once
   voters |-> {},          \* the sets of voters that a change may ask for
   \* A reduced search takes `Urgent` actions first, sends one entry at a time, and loses `Obsolete` messages.
   reduced |-> TRUE]

BothRules == {"manyPerTerm", "onePerTerm"}

Elections == [rules |-> BothRules, limits |-> [Campaign |-> 2, Propose |-> 1]]
Founding == [rules |-> BothRules, fromStart |-> TRUE, named |-> FALSE, base |-> 0, campaigns |-> 11..13,
             limits |-> [Bootstrap |-> 2, Campaign |-> 2, ObserveVote |-> 1]]
Overwrites == [campaigns |-> {23, 31, 43}, followers |-> {1, 2}, limits |-> [Campaign |-> 3, Propose |-> 1]]
LeaderDisk == [slow |-> {1}, faulty |-> {1}, campaigns |-> {21, 22},
               limits |-> [Campaign |-> 1, Propose |-> 1, Restart |-> 1]]
VoterDisk == [rules |-> BothRules, slow |-> {2, 3}, faulty |-> {2, 3}, campaigns |-> {21, 23},
              limits |-> [Campaign |-> 2, Restart |-> 1]]
Changes == [voters |-> {{1}, {2, 3}}, limits |-> [Campaign |-> 1, ChangeMembership |-> 1]]
Learners == [founders |-> 1..2, voters |-> {{1, 2}, {3}}, base |-> 0, campaigns |-> {22, 23},
             limits |-> [Campaign |-> 1, ChangeMembership |-> 1]]
LostDisk == [faulty |-> {2}, base |-> 0, campaigns |-> {22, 23},
             limits |-> [Campaign |-> 1, Propose |-> 1, LoseDisk |-> 1]]
Rejoining == [size |-> 2, founders |-> 1..2, named |-> FALSE, base |-> 0, faulty |-> {2},
              voters |-> {{1}, {1, 2}}, limits |-> [Campaign |-> 1, ChangeMembership |-> 2, LoseDisk |-> 1]]
Naming == [named |-> FALSE, base |-> 0, faulty |-> {2}, voters |-> {1..3}, campaigns |-> {23},
           limits |-> [Campaign |-> 1, ChangeMembership |-> 1, LoseDisk |-> 1]]
LateVoter == [late |-> {2}, followers |-> {2, 3},
              limits |-> [Campaign |-> 1, ChangeMembership |-> 2, LoseDisk |-> 1]] @@ Naming
FounderDisk == [named |-> FALSE, slow |-> {1}, faulty |-> {1, 2}, voters |-> {1..3}, campaigns |-> {23, 31},
                followers |-> {2, 3},
                limits |-> [Campaign |-> 2, ChangeMembership |-> 1, Restart |-> 1, LoseDisk |-> 1]]
Successor == [named |-> FALSE, faulty |-> {2}, voters |-> {1..3}, campaigns |-> {23, 31},
              limits |-> [Campaign |-> 2, ChangeMembership |-> 1, LoseDisk |-> 1]]
Twins == [named |-> FALSE, base |-> 0, faulty |-> {2}, followers |-> {2}, campaigns |-> {22},
          limits |-> [Campaign |-> 2, LoseDisk |-> 1]]
Growing == [size |-> 2, founders |-> {1}, voters |-> {{2}}, base |-> 0, slow |-> {1}, campaigns |-> {21},
            limits |-> [Campaign |-> 1, ChangeMembership |-> 1, Restart |-> 1, LoseDisk |-> 1]]
Wiped == [named |-> FALSE, changed |-> TRUE, voters |-> {{1}}, wiped |-> {2, 3}, base |-> 0]
WipedFounders == [faulty |-> {2, 3}, campaigns |-> {22}, limits |-> [Campaign |-> 1, Restart |-> 2]] @@ Wiped
LateFounders == [faulty |-> {1}, followers |-> {2}, campaigns |-> {21, 32},
                 limits |-> [Campaign |-> 2, Restart |-> 1]] @@ Wiped
Grown == [changed |-> TRUE, grown |-> TRUE, voters |-> {1..3}, base |-> 4]
OldVoter == [founders |-> 1..2, faulty |-> {2}, campaigns |-> {23, 31},
             limits |-> [Campaign |-> 2, RollBack |-> 1]] @@ Grown
OldFounder == [founders |-> {1}, late |-> {3}, faulty |-> {1}, campaigns |-> {21, 22},
               limits |-> [Campaign |-> 2, RollBack |-> 1]] @@ Grown
Witnesses == [witnesses |-> {3}, voters |-> {{2, 3}, {3}},
              limits |-> [Campaign |-> 1, ChangeMembership |-> 1]]
Snapshots == [slow |-> {3}, faulty |-> {3}, campaigns |-> {22},
              limits |-> [Campaign |-> 1, TakeSnapshot |-> 2, Restart |-> 1]]
Applying == [slow |-> {1}, campaigns |-> {22}, limits |-> [Campaign |-> 1, Propose |-> 1, Apply |-> 1]]
Purging == [campaigns |-> {22}, limits |-> [Campaign |-> 1, Propose |-> 1, TakeSnapshot |-> 1]]
Transfers == [rules |-> BothRules, limits |-> [BeginTransfer |-> 1, BeginPreVote |-> 1, StepDown |-> 1]]
Reads == [campaigns |-> {21, 22}, limits |-> [Campaign |-> 1, Propose |-> 1, BeginRead |-> 1]]
MinorityReads == [size |-> 5, founders |-> 1..5, side |-> {1, 2}, campaigns |-> {23},
                  limits |-> [Campaign |-> 1, Propose |-> 1, BeginRead |-> 1]]

(* Too large to exhaust; for random behaviours. *)
Everything ==
  [size |-> 4, witnesses |-> {4}, rules |-> BothRules, campaigns |-> 21..53, slow |-> {1, 2},
   reduced |-> FALSE, named |-> FALSE, base |-> 0, voters |-> SUBSET (1..4),
   limits |-> [Campaign |-> 4, Propose |-> 3, ChangeMembership |-> 3, Restart |-> 3, LoseDisk |-> 1,
               TakeSnapshot |-> 2, BeginRead |-> 2, BeginTransfer |-> 1, BeginPreVote |-> 1,
               ObserveVote |-> 1, StepDown |-> 1, DropRead |-> 1]]

-----------------------------------------------------------------------------
B == Bounds @@ Defaults
Forming == [Bootstrap |-> 1, Campaign |-> 1]
             @@ [action \in IF B.changed THEN {"ChangeMembership", "LeaveJoint"} ELSE {} |-> 1]
IsForming == ~B.fromStart /\ "Bootstrap" \in DOMAIN left
Formers == (IF B.grown THEN Nodes ELSE B.founders) \ B.late
IsFormed == \A n \in Formers : node[n].commit = (IF B.changed THEN 4 ELSE 2) /\ node[n].writes = <<>>
IsReduced == B.reduced \/ IsForming
Base == IF IsForming THEN 0 ELSE B.base
With(limited, actions) == IF limited \in DOMAIN B.limits THEN actions ELSE {}

(* Counting a response early enables more actions, and forces none. *)
Urgent == {"CountVote", "CountAck"} \cup With("BeginPreVote", {"CountPreVote"})
            \cup With("TakeSnapshot", {"Apply", "Purge"})

Unlimited ==
  {"ReceiveAppend", "Commit", "GrantVote", "BecomeLeader", "Flush"}
    \cup With("ChangeMembership", {"LeaveJoint"}) \cup With("BeginRead", {"ConfirmRead"})
    \cup With("RollBack", {"AskPeer"})
    \cup With("BeginPreVote", {"GrantPreVote", "WinPreVote"})
    \cup With("BeginTransfer", {"AbortTransfer", "TakeOver"})
    \cup With("TakeSnapshot", {"ReceiveOffer", "StoreSnapshot", "InstallSnapshot"})

NextMembership(s, configs, members) ==
  [index |-> Length(s.log) + 1, configs |-> configs, members |-> members,
   named |-> [n \in Nodes |-> IF n \notin members THEN 0
                              ELSE IF IsLeader(s) /\ ~B.grown THEN Known(s, n)
                              ELSE IF n = s.id \/ B.named THEN n ELSE 0]]

(* Asking for the current voters adds all other nodes as learners. *)
Changed(s, voters) ==
  LET c == Effective(s) IN
  IF c.configs = <<voters>> THEN NextMembership(s, c.configs, Nodes)
  ELSE NextMembership(s, <<c.configs[1], voters>>, c.members \cup voters)

(* A joint membership is repeated with new names; that does not count as a change. *)
Renamed(s) ==
  LET c == NextMembership(s, Effective(s).configs, Effective(s).members) IN
  IF IsLeader(s) /\ IsJoint(c) /\ c.named # Effective(s).named THEN ChangeMembership(s, c) ELSE {}

Terms(s) == {TermOf(l) : l \in {k \in IF IsForming THEN {11} ELSE B.campaigns : NodeOf(k) = s.id}}

Receives ==
  [ReceiveAppend |-> {"append"}, CountAck |-> {"ack", "snapshotAck"}, GrantVote |-> {"vote"},
   CountVote |-> {"grant"}, GrantPreVote |-> {"preVote"}, CountPreVote |-> {"preGrant"},
   ReceiveOffer |-> {"snapshot"}, StoreSnapshot |-> {"snapshot"}]

IsUnreached(action, n) ==
  IF IsForming THEN n \notin Formers
  ELSE action = "ReceiveAppend" /\ n \notin B.followers

AreConnected(a, b) == IsForming \/ (a \in B.side <=> b \in B.side)

Arguments(action, s) ==
  CASE action \in DOMAIN Receives ->
         IF IsUnreached(action, s.id) THEN {}
         ELSE {m \in net : m.type \in Receives[action] /\ AreConnected(s.id, NodeOf(m.leader))}
    [] action = "Commit" -> s.commit + 1..Length(s.log)
    [] action \in {"Campaign", "BeginPreVote", "WinPreVote"} -> Terms(s)
    [] action = "Apply" -> When(s.commit > 2, s.commit)
    [] action = "TakeSnapshot" -> {s.applied}
    [] action \in {"Purge", "InstallSnapshot"} -> {Length(s.snapshot)}
    [] action = "Restart" ->
         IF s.id \notin B.faulty THEN {}
         ELSE [commit : {Length(s.snapshot), Noted(s)}, purged : {0, Length(s.snapshot)}]
    [] action = "LoseDisk" -> When(s.id \in B.faulty, s.incarnation + B.size)
    [] action = "RollBack" ->
         IF s.id \notin B.faulty THEN {} ELSE [index : {2}, lost : Acknowledged(s) \cup {NoPosition}]
    [] action = "AskPeer" -> s.unasked
    [] action = "Bootstrap" -> When(Terms(s) # {}, NextMembership(s, <<B.founders>>, B.founders))
    [] action = "ChangeMembership" ->
         IF ~IsLeader(s) \/ IsJoint(Effective(s)) \/ (IsForming /\ \E n \in B.founders : node[n].commit < 2) THEN {}
         ELSE {Changed(s, v) : v \in B.voters}
    [] action = "LeaveJoint" ->
         IF ~IsLeader(s) \/ ~IsJoint(Effective(s)) THEN {}
         ELSE {NextMembership(s, Tail(Effective(s).configs), members) :
                 members \in {Effective(s).configs[2]} \cup When(~IsForming, Effective(s).members)}
    [] action = "ObserveVote" -> {node[n].vote.leader : n \in Nodes}
    [] action = "BeginTransfer" -> Nodes
    [] action = "TakeOver" -> [request : net, term : Terms(s)]
    [] action = "ConfirmRead" -> s.lead.reads
    [] action = "DropRead" -> {read.round : read \in s.lead.reads}
    [] OTHER -> {1}

(* Every node sends all that it may, since no message has to arrive. *)
Messages(s) ==
  LET end == Length(s.log)
      Ends(previous) == {Min(previous + 1, end)} \cup IF IsReduced THEN {} ELSE {end}
      appends == UNION {{AppendRequest(s, previous, last, toWitness,
                                       IF OthersMayGet(s, last) THEN 0 ELSE Founder(s)) :
                           last \in Ends(previous), toWitness \in {FALSE, B.witnesses # {}}} :
                        previous \in Base..end}
  IN {m \in s.outbox \cup (IF IsLeader(s) THEN appends \cup {Offer(s), TransferRequest(s)} ELSE {}) :
        MaySend(s, m)}

(* Responses that would tell their receiver nothing, requests of campaigns that have ended, and messages
   of a leader that all others have left or that it has repeated with a later commit index or round. *)
Obsolete(m, nodes) ==
  LET s == nodes[NodeOf(m.leader)] IN
  CASE m.type \in {"ack", "snapshotAck"} ->
         \/ ~IsLeader(s) \/ s.vote.leader # m.leader
         \/ LET p == s.lead.peers[m.from] IN
            p.incarnation = m.incarnation /\ p.matched >= m.index /\ p.round >= m.round
         \/ IsReduced /\ (m.from \notin Effective(s).members \/ ~Accepts(Known(s, m.from), m.incarnation))
    [] m.type = "grant" -> s.vote # Vote(m.leader, FALSE) \/ m.from \in s.granted
    [] m.type = "vote" -> IsReduced /\ s.vote # Vote(m.leader, FALSE)
    [] m.type \in {"preVote", "preGrant"} -> s.preVote # m.leader
    [] OTHER ->
         \/ \A n \in Nodes \ {s.id} : TermOf(nodes[n].disk.vote.leader) > TermOf(m.leader)
         \/ /\ IsReduced /\ m.type = "append" /\ IsLeader(s) /\ s.vote.leader = m.leader
            /\ \/ m.commit < s.commit \/ m.round < s.lead.round
               \/ Length(m.entries) = 0 /\ End(m) < Length(s.log)

(* An action and the flush of a fast disk are one step here, and two in Raft.tla. *)
Flushed(t) == IF t.writes = <<>> \/ (t.id \in B.slow /\ ~IsForming) THEN {t} ELSE Flush(t, Len(t.writes))
Results(action, s) == UNION {Outcomes(action, s, x) : x \in Arguments(action, s)} \ {s}

Move(outcome) ==
  \E t \in Flushed(outcome) : \E sent \in {Messages(t)}, nodes \in {[node EXCEPT ![t.id] = t]} :
    Become(t, sent, LAMBDA m : Obsolete(m, nodes))

ModelInit ==
  /\ \E rule \in B.rules :
       Init([size |-> B.size, rule |-> rule, founders |-> B.founders, witnesses |-> B.witnesses])
  /\ left = IF B.fromStart THEN B.limits ELSE Forming

Unwiped == IF IsForming THEN {} ELSE {n \in B.wiped : node[n].incarnation = n}
Running == Nodes
UrgentResults == UNION {Results(action, node[n]) : action \in Urgent, n \in Running}

ModelNext ==
  \E urgent \in {UrgentResults} :
    IF urgent # {} /\ IsReduced THEN Move(CHOOSE t \in urgent : TRUE) /\ UNCHANGED left
    ELSE IF IsForming /\ IsFormed
    THEN Become(node[1], {}, LAMBDA m : m.type = "append" /\ m.previous.index < B.base) /\ left' = B.limits
    ELSE IF Unwiped # {}
    THEN \E t \in LoseDisk(node[Least(Unwiped)], Least(Unwiped) + B.size) : Move(t) /\ UNCHANGED left
    ELSE \/ \E t \in urgent \cup UNION {Results(action, node[n]) : action \in Unlimited, n \in Running}
                       \cup UNION {Renamed(node[n]) : n \in Running} :
              Move(t) /\ UNCHANGED left
         \/ \E action \in {a \in DOMAIN left : left[a] > 0}, n \in Running :
              \E t \in Results(action, node[n]) : Move(t) /\ left' = [left EXCEPT ![action] = @ - 1]

-----------------------------------------------------------------------------
(* Broken variants. Each replaces one definition of Raft.tla; checks.txt says which, and the property that
   must then fail. *)

Always2(a, b) == TRUE
ByNewVoters(s, nodes) == LET c == Effective(s) IN IsMajority(nodes, c.configs[Len(c.configs)])
WholeLog(s, m) == Max(End(m), Length(s.log))
WithoutVote(s, i) == IsLeader(s) \/ IsDurable(s, i)
Never1(a) == FALSE
ByAnyPeer(s, read) == \E n \in Nodes \ {s.id} : s.lead.peers[n].round >= read.round
OrForLastLeader(s, m) ==
  \/ ~Abstains(s)
  \/ /\ NodeOf(m.leader) = NodeOf(s.vote.leader) /\ IsAtLeast(m.last, s.lost)
     /\ ~IsQuorum(Nodes \ {NodeOf(m.leader)}, Effective(s))
Nobody(c) == {}
CommitIndex(s) == s.commit
ByEarlierRound(s, read) ==
  IsQuorum({n \in Nodes : n = s.id \/ s.lead.peers[n].round + 1 >= read.round}, Effective(s))
=============================================================================
