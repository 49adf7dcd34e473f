-------------------------------- MODULE Raft --------------------------------
(* The protocol of swift-raft, with the section titles of the page Protocol. The page Verification says
   what it leaves out.

   Like the engine, an action is a function of one node's state `s`. Its value is the set of the node's
   next states, which is empty if the action is not enabled. There is no time: a node may do at any
   moment what a timer would make it do. Model.tla and Trace.tla both take their steps by `Outcomes`,
   `MaySend` and `Become`. *)
EXTENDS Logs

VARIABLES
  cluster,  \* never changes: the number of nodes, the leadership rule, the founders, the witnesses
  node,     \* the state of each node
  net,      \* the messages that may still arrive, in any order and any number of times
  history   \* the elections and commits so far; no action depends on it

Nodes == 1..cluster.size
Zeros == [n \in Nodes |-> 0]
When(isEnabled, s) == IF isEnabled THEN {s} ELSE {}
Arrives(m, types) == m.type \in types /\ m \in net

NoProgress == [matched |-> 0, round |-> 0, session |-> 0, incarnation |-> 0]
NotLeading == [first |-> 0,    \* the index of the leader's first entry
               round |-> 0,    \* grows with each read and membership; acknowledgements repeat it
               peers |-> <<>>, \* the progress of each node
               reads |-> {},   \* the reads that wait for a quorum
               target |-> 0]   \* the target of a transfer

NoPosition == Position(NoEntries, 0)

EmptyNode(n, incarnation) ==
  [id |-> n, incarnation |-> incarnation,
   disk |-> [vote |-> Vote(0, FALSE), log |-> NoEntries],
   snapshot |-> NoEntries,  \* durable; stands for the state after these entries
   writes |-> <<>>,         \* submitted to the disk, and not durable yet
   vote |-> Vote(0, FALSE),
   log |-> NoEntries,       \* includes the purged entries, which are neither sent nor compared
   purged |-> 0, commit |-> 0, applied |-> 0,
   role |-> "follower", granted |-> {}, preVote |-> 0, preGranted |-> {},
   lead |-> NotLeading,
   lost |-> NoPosition,     \* on an old copy: the position that the node knows it has lost
   unasked |-> {},          \* on an old copy: the peers that have yet to confirm its membership
   outbox |-> {}]           \* messages that may have to wait for the disk

NoMembership == [index |-> 0, configs |-> <<>>, members |-> {}, named |-> Zeros]
MembershipBack(log, k) ==
  IF Len(log.memberships) > k THEN log.memberships[Len(log.memberships) - k] ELSE NoMembership
Effective(s) == MembershipBack(s.log, 0)
IsWitness(n) == n \in cluster.witnesses
IsLeader(s) == s.role = "leader"
Accepts(expected, incarnation) == expected = 0 \/ expected = incarnation

-----------------------------------------------------------------------------
(* Durability. Writes become durable in order. Each entry is one write, so a batch can be torn. *)

Write(s, vote, keep, entries) == [vote |-> vote, keep |-> keep, entries |-> entries, commit |-> s.commit]

Extend(s, entries) ==
  LET end == Length(s.log) IN
  [s EXCEPT !.log = Join(@, entries),
            !.writes = @ \o [k \in 1..Length(entries) |->
                               Write(s, s.vote, end + k - 1, Part(entries, end, end + k, end + k))]]

Truncate(s, i) ==
  IF i >= Length(s.log) THEN s
  ELSE [s EXCEPT !.log = Prefix(@, i), !.writes = Append(@, Write(s, s.vote, i, NoEntries))]

RECURSIVE Written(_, _)
Written(s, k) ==
  IF k = 0 THEN s.disk.log ELSE Join(Prefix(Written(s, k - 1), s.writes[k].keep), s.writes[k].entries)

Flush(s, k) ==
  When(k \in DOMAIN s.writes,
       [s EXCEPT !.disk = [vote |-> s.writes[k].vote, log |-> Written(s, k)],
                 !.writes = SubSeq(@, k + 1, Len(@))])

IsDurable(s, i) ==
  \/ i <= Length(s.snapshot)
  \/ i <= Length(s.disk.log) /\ \A k \in DOMAIN s.writes : i <= s.writes[k].keep

(* The disk has this vote, or one that has replaced it. *)
IsVoteDurable(s, vote) == RuleAllows(cluster.rule, s.disk.vote, vote)

Post(s, m) == [s EXCEPT !.outbox = @ \cup {m}]

IsReleased(s, m) ==
  CASE m.type \in {"preVote", "preGrant"} -> TRUE
    [] m.type \in {"vote", "grant"} -> IsVoteDurable(s, Vote(m.leader, FALSE))
    [] OTHER -> /\ IsVoteDurable(s, Vote(m.leader, TRUE)) /\ IsDurable(s, m.index)
                /\ m.type = "snapshotAck" => m.index <= s.commit

-----------------------------------------------------------------------------
(* Votes and terms *)

MayAdopt(s, vote) ==
  IF s.log.memberships = <<>>
  THEN RuleAllows("manyPerTerm", vote, s.vote) /\ RuleAllows("onePerTerm", vote, s.vote)
  ELSE RuleAllows(cluster.rule, vote, s.vote)

AsFollower(s) == [s EXCEPT !.role = "follower", !.granted = {}, !.lead = NotLeading]

SaveVote(s, vote) ==
  [AsFollower(s) EXCEPT !.vote = vote, !.preVote = 0, !.preGranted = {},
                        !.writes = Append(@, Write(s, vote, Length(s.log), NoEntries)),
                        !.outbox = {m \in @ : m.type \in {"grant", "snapshotAck"}}]

Adopt(s, vote) == IF vote = s.vote THEN s ELSE SaveVote(s, vote)

(* Rejections are not messages here: a node may learn of any higher vote at any time. *)
ObserveVote(s, leader) ==
  When(leader # s.vote.leader /\ MayAdopt(s, Vote(leader, FALSE)), SaveVote(s, Vote(leader, FALSE)))

StepDown(s) == When(s.role # "follower", AsFollower(s))

-----------------------------------------------------------------------------
(* Who counts. A voter that the membership does not name may have lost a disk without anybody noticing. *)

Named(c) == {n \in Nodes : c.named[n] # 0}
IsFounding(c) == c.index = 1 /\ ~IsQuorum(Named(c), c)
Founder(s) == NodeOf(s.log.leaders[1])

(* The node has written the second membership, and has no sign that the founder has it. *)
EndsFounding(s) ==
  /\ IsFounding(MembershipBack(s.log, 1)) /\ Effective(s).index > s.commit
  /\ \A i \in Effective(s).index..Length(s.log) : NodeOf(s.log.leaders[i]) = s.id

HasFounder(s, nodes) == (IsFounding(Effective(s)) \/ EndsFounding(s)) => Founder(s) \in nodes
HasNamedMajority(c, nodes) == IsFounding(c) \/ IsMajority(nodes \cap Named(c), c.configs[1])

Decides(s, nodes) ==
  IsQuorum(nodes, Effective(s)) /\ HasNamedMajority(Effective(s), nodes) /\ HasFounder(s, nodes)

-----------------------------------------------------------------------------
(* Elections *)

VotesIn(s, c) == s.id \in Voters(c) /\ Accepts(c.named[s.id], s.incarnation)

(* See "Old copies". *)
IsRolledBack(s) == ~IsAtLeast(Last(s.log), s.lost)
Abstains(s) == IsRolledBack(s) \/ s.unasked # {}
MayVoteFor(s, m) == ~Abstains(s)

MayCampaign(s, term) ==
  /\ ~Abstains(s)
  /\ term > TermOf(s.vote.leader) /\ ~IsWitness(s.id) /\ Accepts(Effective(s).named[s.id], s.incarnation)
  /\ \/ VotesIn(s, Effective(s))
     \/ Effective(s).index > s.commit /\ VotesIn(s, MembershipBack(s.log, 1))
     \/ Effective(s).named[s.id] = s.incarnation  \* a learner, needed or not

(* `candidate` is the incarnation that asks. A response returns on the connection of its request. *)
Request(type, s, leader) ==
  [type |-> type, leader |-> leader, last |-> Last(s.log), candidate |-> s.incarnation]
Grant(type, s, m) ==
  [type |-> type, leader |-> m.leader, from |-> s.id, incarnation |-> s.incarnation, candidate |-> m.candidate]

(* Two incarnations of an unnamed node can ask for the same vote. *)
IsOnlyCandidate(s, m) == m.leader # s.vote.leader \/ Effective(s).named[NodeOf(m.leader)] = m.candidate

IsEligible(s, m) ==
  /\ NodeOf(m.leader) # s.id /\ IsAtLeast(m.last, Last(s.log)) /\ MayAdopt(s, Vote(m.leader, FALSE))
  /\ MayVoteFor(s, m)

IsFromVoter(s, m) ==
  m.from \in Voters(Effective(s)) /\ Accepts(Effective(s).named[m.from], m.incarnation)

Campaign(s, term) ==
  LET leader == Leadership(term, s.id) IN
  When(MayCampaign(s, term),
       Post([SaveVote(s, Vote(leader, FALSE)) EXCEPT !.role = "candidate"], Request("vote", s, leader)))

GrantVote(s, m) ==
  When(Arrives(m, {"vote"}) /\ IsEligible(s, m) /\ IsOnlyCandidate(s, m),
       Post(Adopt(s, Vote(m.leader, FALSE)), Grant("grant", s, m)))

CountVote(s, m) ==
  When(Arrives(m, {"grant"}) /\ s.role = "candidate" /\ m.leader = s.vote.leader
         /\ m.candidate = s.incarnation /\ IsFromVoter(s, m),
       [s EXCEPT !.granted = @ \cup {m.from}])

BecomeLeader(s) ==
  When(/\ s.role = "candidate" /\ IsVoteDurable(s, s.vote)
       /\ Decides(s, s.granted \cup {s.id}),
       [Extend(SaveVote(s, Vote(s.vote.leader, TRUE)), Entries(<<s.vote.leader>>, <<>>))
          EXCEPT !.role = "leader", !.lead.first = Length(s.log) + 1,
                 !.lead.peers = [n \in Nodes |-> NoProgress]])

BeginPreVote(s, term) ==
  LET leader == Leadership(term, s.id) IN
  When(~IsLeader(s) /\ MayCampaign(s, term),
       Post([s EXCEPT !.preVote = leader, !.preGranted = {s.id}], Request("preVote", s, leader)))

GrantPreVote(s, m) == When(Arrives(m, {"preVote"}) /\ IsEligible(s, m), Post(s, Grant("preGrant", s, m)))

CountPreVote(s, m) ==
  When(Arrives(m, {"preGrant"}) /\ m.leader = s.preVote
         /\ Accepts(Effective(s).named[m.from], m.incarnation),
       [s EXCEPT !.preGranted = @ \cup {m.from}])

WinPreVote(s, term) ==
  IF s.preVote # 0 /\ IsQuorum(s.preGranted, Effective(s)) THEN Campaign(s, term) ELSE {}

-----------------------------------------------------------------------------
(* Replication. A leader may send any part of its log, which covers probing, windows and retries. *)

MayAppend(s) == IsLeader(s) /\ s.lead.target = 0

Propose(s, count) ==
  When(MayAppend(s) /\ count > 0, Extend(s, Entries([k \in 1..count |-> s.vote.leader], <<>>)))

(* `to` is the only node that gets the request, or 0 for any. *)
AppendRequest(s, previous, last, toWitness, to) ==
  [type |-> "append", leader |-> s.vote.leader, round |-> s.lead.round,
   previous |-> Position(s.log, previous), entries |-> Part(s.log, 0, previous + 1, last),
   commit |-> s.commit, toWitness |-> toWitness, to |-> to]

End(m) == m.previous.index + Length(m.entries)

Ack(type, s, m, i) ==
  [type |-> type, leader |-> m.leader, round |-> m.round, index |-> i,
   from |-> s.id, incarnation |-> s.incarnation]

MayFollow(s, m) == NodeOf(m.leader) # s.id /\ MayAdopt(s, Vote(m.leader, TRUE))
Matches(s, p) == p.index < s.purged \/ LeaderAt(s.log, p.index) = p.leader

Missing(s, m) ==
  {i \in Max(m.previous.index, s.purged) + 1..End(m) :
     LeaderAt(s.log, i) # m.entries.leaders[i - m.previous.index]}

(* Truncates only from the first conflict, since the message may be old. *)
Merge(s, m) ==
  LET missing == Missing(s, m)
      first == Least(missing)
  IN IF missing = {} THEN s
     ELSE Extend(Truncate(s, first - 1), Part(m.entries, m.previous.index, first, End(m)))

Proven(s, m) == End(m)

(* The response to a conflict acknowledges the leader, but no entries. *)
ReceiveAppend(s, m) ==
  LET t == Adopt(s, Vote(m.leader, TRUE)) IN
  When(Arrives(m, {"append"}) /\ m.toWitness = IsWitness(s.id) /\ m.to \in {0, s.id} /\ MayFollow(s, m),
       IF Matches(s, m.previous)
       THEN Post([Merge(t, m) EXCEPT !.commit = Max(@, Min(m.commit, Proven(s, m)))],
                 Ack("ack", s, m, Proven(s, m)))
       ELSE Post(t, Ack("ack", s, m, 0)))

(* The incarnation that counts: the one in the membership, or else the first that responded. *)
Known(s, n) ==
  IF Effective(s).named[n] # 0 THEN Effective(s).named[n]
  ELSE IF n = s.id THEN s.incarnation ELSE s.lead.peers[n].incarnation

CountAck(s, m) ==
  When(/\ Arrives(m, {"ack", "snapshotAck"}) /\ IsLeader(s) /\ m.leader = s.vote.leader
       /\ m.from \in Effective(s).members /\ m.round >= s.lead.peers[m.from].session
       /\ Accepts(Known(s, m.from), m.incarnation),
       [s EXCEPT !.lead.peers[m.from] = [@ EXCEPT !.matched = Max(@, m.index), !.round = Max(@, m.round),
                                                  !.incarnation = m.incarnation]])

-----------------------------------------------------------------------------
(* Commit *)

Holders(s, i) == {n \in Nodes : IF n = s.id THEN IsDurable(s, i) ELSE s.lead.peers[n].matched >= i}
IsOwnEntry(s, i) == i >= s.lead.first

Commit(s, i) ==
  When(/\ IsLeader(s) /\ i \in s.commit + 1..Length(s.log) /\ IsOwnEntry(s, i)
       /\ Decides(s, Holders(s, i)),
       [s EXCEPT !.commit = i])

MayApply(s, i) == IsLeader(s) \/ (IsDurable(s, i) /\ IsVoteDurable(s, s.vote))
Apply(s, i) == When(i \in s.applied + 1..s.commit /\ MayApply(s, i), [s EXCEPT !.applied = i])

-----------------------------------------------------------------------------
(* Witnesses *)

NeedsReplica(voters) == ~IsMajority(cluster.witnesses, voters)

WitnessMayGet(s, i) ==
  \A voters \in Range(Effective(s).configs) :
    IF s.id \in voters THEN IsDurable(s, i) ELSE \E n \in voters \cap Holders(s, i) : ~IsWitness(n)

-----------------------------------------------------------------------------
(* Membership, incarnations and sessions *)

IsValid(s, c) ==
  /\ c.index = Length(s.log) + 1 /\ Len(c.configs) \in {1, 2}
  /\ \A voters \in Range(c.configs) : voters # {} /\ voters \subseteq c.members /\ NeedsReplica(voters)
  /\ \A n \in Nodes \ c.members : c.named[n] = 0

(* Several founders may bootstrap, each with the same voters and on its first disk. *)
Bootstrap(s, c) ==
  When(/\ Length(s.log) = 0 /\ s.vote.leader \in {0, Leadership(0, s.id)} /\ s.incarnation = s.id
       /\ s.id \in cluster.founders /\ ~IsWitness(s.id)
       /\ IsValid(s, c) /\ c.configs = <<cluster.founders>> /\ c.named[s.id] = s.incarnation,
       Extend(SaveVote(s, Vote(Leadership(0, s.id), TRUE)), Entries(<<Leadership(0, s.id)>>, <<c>>)))

(* Others can decide by the second membership without the founder, so the founder gets it first. *)
OthersMayGet(s, i) ==
  (EndsFounding(s) /\ i >= Effective(s).index) =>
    Founder(s) \in Holders(s, Max(Effective(s).index, s.lead.first))

MayChange(s) == MayAppend(s) /\ s.commit >= s.lead.first /\ s.commit >= Effective(s).index

KeepsSession(s, c, n) ==
  /\ n \in Effective(s).members /\ n \in c.members
  /\ IF c.named[n] = 0 THEN Effective(s).named[n] = 0 ELSE Accepts(Known(s, n), c.named[n])

(* A session begins with a round, so acknowledgements of earlier rounds are from other sessions. *)
AppendMembership(s, c, follows) ==
  When(/\ MayChange(s) /\ IsValid(s, c) /\ follows
       /\ \A n \in Voters(Effective(s)) \cap c.members : Accepts(Known(s, n), c.named[n]),
       [Extend(s, Entries(<<s.vote.leader>>, <<c>>))
          EXCEPT !.lead.round = @ + 1,
                 !.lead.peers = [n \in Nodes |-> IF KeepsSession(s, c, n) THEN @[n]
                                                 ELSE [NoProgress EXCEPT !.session = s.lead.round + 1]]])

ChangeMembership(s, c) == AppendMembership(s, c, Effective(s).configs \in {<<c.configs[1]>>, c.configs})

(* The old voters must know the names of the new ones before these decide alone. *)
AddsNoNames(s, c) == \A n \in Voters(c) : c.named[n] = Effective(s).named[n]

LeaveJoint(s, c) ==
  AppendMembership(s, c, /\ IsJoint(Effective(s)) /\ c.configs = Tail(Effective(s).configs)
                         /\ c.members \subseteq Effective(s).members /\ AddsNoNames(s, c))

-----------------------------------------------------------------------------
(* Snapshots *)

Keep(s, content) == IF Length(content) > Length(s.snapshot) THEN [s EXCEPT !.snapshot = content] ELSE s
TakeSnapshot(s, i) == When(i \in 1..s.applied, Keep(s, Prefix(s.log, i)))
Purge(s, i) == When(i \in s.purged + 1..Min(Length(s.snapshot), s.applied), [s EXCEPT !.purged = i])

Offer(s) == [type |-> "snapshot", leader |-> s.vote.leader, round |-> s.lead.round, content |-> s.snapshot]

(* The acknowledgement waits until the node has committed that far, by this snapshot or otherwise. *)
ReceiveOffer(s, m) ==
  When(Arrives(m, {"snapshot"}) /\ MayFollow(s, m),
       Post(Adopt(s, Vote(m.leader, TRUE)), Ack("snapshotAck", s, m, Length(m.content))))

(* Snapshots have their own store, so they could overtake the write of the sender's vote. *)
MayStore(s, m) == IsVoteDurable(s, Vote(m.leader, TRUE))
StoreSnapshot(s, m) == When(Arrives(m, {"snapshot"}) /\ MayStore(s, m), Keep(s, m.content))

Contains(log, content) == LeaderAt(log, Length(content)) = Last(content).leader

InstallSnapshot(s, i) ==
  LET content == Prefix(s.snapshot, i)
      t == [s EXCEPT !.commit = i, !.applied = i, !.purged = i]
  IN When(s.role = "follower" /\ i \in s.commit + 1..Length(s.snapshot),
          IF Contains(s.log, content) THEN t
          ELSE [t EXCEPT !.log = content, !.writes = Append(@, Write(s, s.vote, 0, content))])

-----------------------------------------------------------------------------
(* Leadership transfer *)

BeginTransfer(s, n) ==
  When(IsLeader(s) /\ n \in Voters(Effective(s)) \ {s.id} /\ ~IsWitness(n), [s EXCEPT !.lead.target = n])

AbortTransfer(s) == When(s.lead.target # 0, [s EXCEPT !.lead.target = 0])

TransferRequest(s) ==
  [type |-> "transfer", leader |-> s.vote.leader, to |-> s.lead.target, index |-> Length(s.log)]

TakeOver(s, m, term) ==
  IF Arrives(m, {"transfer"}) /\ m.to = s.id /\ s.vote = Vote(m.leader, TRUE) /\ IsDurable(s, m.index)
  THEN Campaign(s, term) ELSE {}

-----------------------------------------------------------------------------
(* Linearizable reads. `floor` is what any node had committed when the read began; only the property
   uses it. *)

Barrier(s) == Max(s.commit, s.lead.first)

BeginRead(s) ==
  When(IsLeader(s),
       [s EXCEPT !.lead.round = @ + 1,
                 !.lead.reads = @ \cup {[round |-> s.lead.round + 1, barrier |-> Barrier(s),
                                         floor |-> Length(history.log)]}])

IsConfirmed(s, read) == Decides(s, {n \in Nodes : n = s.id \/ s.lead.peers[n].round >= read.round})

(* The read times out, or a lease serves it, of which nothing is claimed here. *)
DropRead(s, round) ==
  {[s EXCEPT !.lead.reads = @ \ {read}] : read \in {r \in s.lead.reads : r.round = round}}

ConfirmRead(s, round, barrier) ==
  IF \E r \in s.lead.reads : r.round = round /\ r.barrier = barrier /\ IsConfirmed(s, r)
  THEN DropRead(s, round) ELSE {}

-----------------------------------------------------------------------------
(* Restart. The commit and purge indexes are stored lazily, so earlier ones may come back. *)

Recovered(s) == IF Contains(s.disk.log, s.snapshot) THEN s.disk.log ELSE s.snapshot

(* The commit index is written in order too, so the disk has none from after a pending write. *)
Noted(s) == IF s.writes = <<>> THEN s.commit ELSE s.writes[1].commit

Restart(s, commit, purged) ==
  LET covered == Length(s.snapshot) IN
  When(commit \in covered..Max(covered, Noted(s)) /\ purged \in 0..covered,
       [EmptyNode(s.id, s.incarnation)
          EXCEPT !.vote = s.disk.vote, !.disk.vote = s.disk.vote, !.snapshot = s.snapshot,
                 !.log = Recovered(s), !.disk.log = Recovered(s),
                 !.commit = commit, !.applied = covered, !.purged = purged,
                 !.lost = s.lost, !.unasked = s.unasked])

LoseDisk(s, incarnation) == When(incarnation > s.incarnation, EmptyNode(s.id, incarnation))

-----------------------------------------------------------------------------
(* Old copies. A node starts from its disk as it was at a committed entry, before a change of the voters
   that is committed too. It lists all nodes as its peers. A rollback that nobody can notice may lose
   data, so there are only two cases: a heartbeat tells the node at once, or the copy has a single voter.
   The refill is left out: the properties are claimed only while no entries reach the node. *)

(* The peers that a sole voter asks; one of several voters asks nobody. *)
Unconfirmed(c) == Nodes \ Voters(c)

(* The positions that a leader's heartbeats to this node can name. *)
Acknowledged(s) ==
  {Position(node[n].log, node[n].lead.peers[s.id].matched) : n \in {k \in Nodes \ {s.id} : IsLeader(node[k])}}

RollBack(s, i, lost) ==
  LET log == Prefix(s.log, i)
      vote == Vote(LeaderAt(log, i), TRUE)
      c == MembershipBack(log, 0)
  IN When(/\ i \in 1..s.commit /\ ~IsJoint(history.membership) /\ history.membership.index > i
          /\ history.membership.configs # c.configs
          /\ \/ lost \in Acknowledged(s) /\ lost.index > i
             \/ lost = NoPosition /\ Voters(c) = {s.id},
          [EmptyNode(s.id, s.incarnation)
             EXCEPT !.vote = vote, !.log = log, !.disk = [vote |-> vote, log |-> log], !.lost = lost,
                    !.unasked = IF lost = NoPosition THEN Unconfirmed(c) ELSE {}])

(* A membership is appended only when the one before it is committed. *)
LastCommitted(s) == IF Effective(s).index <= s.commit THEN Effective(s) ELSE MembershipBack(s.log, 1)

(* Nothing is committed without a sole voter, so a later membership shows it its loss. *)
AskPeer(s, n) ==
  LET i == LastCommitted(node[n]).index IN
  When(n \in s.unasked,
       IF i > Effective(s).index THEN [s EXCEPT !.lost = Position(node[n].log, i)]
       ELSE [s EXCEPT !.unasked = @ \ {n}])

-----------------------------------------------------------------------------
(* Steps. One node takes an action and sends any messages that its new state allows, and the network
   loses any messages. *)

Actions ==
  {"Idle", "Flush", "ReceiveAppend", "CountAck", "Apply", "Commit", "Propose", "BeginRead", "ConfirmRead",
   "DropRead", "Campaign", "GrantVote", "CountVote", "BecomeLeader", "ObserveVote", "StepDown",
   "BeginPreVote", "GrantPreVote", "CountPreVote", "WinPreVote", "Bootstrap", "ChangeMembership",
   "LeaveJoint", "TakeSnapshot", "Purge", "ReceiveOffer", "StoreSnapshot", "InstallSnapshot",
   "BeginTransfer", "AbortTransfer", "TakeOver", "Restart", "LoseDisk"}

(* These happen outside the engine, so no trace has them. *)
CopyActions == {"RollBack", "AskPeer"}

Outcomes(action, s, x) ==
  CASE action = "Idle" -> {s}
    [] action = "Flush" -> Flush(s, x)
    [] action = "ReceiveAppend" -> ReceiveAppend(s, x)
    [] action = "CountAck" -> CountAck(s, x)
    [] action = "Apply" -> Apply(s, x)
    [] action = "Commit" -> Commit(s, x)
    [] action = "Propose" -> Propose(s, x)
    [] action = "BeginRead" -> BeginRead(s)
    [] action = "ConfirmRead" -> ConfirmRead(s, x.round, x.barrier)
    [] action = "DropRead" -> DropRead(s, x)
    [] action = "Campaign" -> Campaign(s, x)
    [] action = "GrantVote" -> GrantVote(s, x)
    [] action = "CountVote" -> CountVote(s, x)
    [] action = "BecomeLeader" -> BecomeLeader(s)
    [] action = "ObserveVote" -> ObserveVote(s, x)
    [] action = "StepDown" -> StepDown(s)
    [] action = "BeginPreVote" -> BeginPreVote(s, x)
    [] action = "GrantPreVote" -> GrantPreVote(s, x)
    [] action = "CountPreVote" -> CountPreVote(s, x)
    [] action = "WinPreVote" -> WinPreVote(s, x)
    [] action = "Bootstrap" -> Bootstrap(s, x)
    [] action = "ChangeMembership" -> ChangeMembership(s, x)
    [] action = "LeaveJoint" -> LeaveJoint(s, x)
    [] action = "TakeSnapshot" -> TakeSnapshot(s, x)
    [] action = "Purge" -> Purge(s, x)
    [] action = "ReceiveOffer" -> ReceiveOffer(s, x)
    [] action = "StoreSnapshot" -> StoreSnapshot(s, x)
    [] action = "InstallSnapshot" -> InstallSnapshot(s, x)
    [] action = "BeginTransfer" -> BeginTransfer(s, x)
    [] action = "AbortTransfer" -> AbortTransfer(s)
    [] action = "TakeOver" -> TakeOver(s, x.request, x.term)
    [] action = "Restart" -> Restart(s, x.commit, x.purged)
    [] action = "LoseDisk" -> LoseDisk(s, x)
    [] action = "RollBack" -> RollBack(s, x.index, x.lost)
    [] action = "AskPeer" -> AskPeer(s, x)
    [] OTHER -> {}

MaySend(s, m) ==
  CASE m.type = "append" ->
         /\ IsLeader(s) /\ End(m) <= Length(s.log) /\ (End(m) = 0 \/ m.previous.index >= s.purged)
         /\ m = AppendRequest(s, m.previous.index, End(m), m.toWitness, m.to)
         /\ (m.to # Founder(s) /\ Length(m.entries) > 0) => OthersMayGet(s, End(m))
         /\ (m.toWitness /\ Length(m.entries) > 0) => WitnessMayGet(s, End(m))
    [] m.type = "snapshot" -> IsLeader(s) /\ Length(s.snapshot) > 0 /\ m = Offer(s)
    [] m.type = "transfer" ->
         s.lead.target # 0 /\ m = TransferRequest(s) /\ s.lead.peers[m.to].matched = m.index
    [] OTHER -> m \in net \/ (m \in s.outbox /\ IsReleased(s, m))  \* a duplicate changes nothing

Recorded(s, t) ==
  IF IsLeader(t) /\ ~IsLeader(s) THEN [history EXCEPT !.leaders = Append(@, t.vote.leader)]
  ELSE IF IsLeader(t) /\ t.commit > s.commit
  THEN [history EXCEPT
          !.log = Join(@, Part(t.log, 0, Length(@) + 1, t.commit)),
          !.commits = {c \in @ : c.leader # t.vote.leader}
                        \cup {[leader |-> t.vote.leader, index |-> t.commit]},
          !.membership = IF t.commit > Length(history.log) THEN Effective(t) ELSE @]
  ELSE history

Become(t, sent, IsLost(_)) ==
  /\ node' = [node EXCEPT ![t.id] = [t EXCEPT !.outbox = @ \ sent]]
  /\ net' = {m \in net \cup sent : ~IsLost(m)}
  /\ history' = Recorded(node[t.id], t)
  /\ UNCHANGED cluster

Init(c) ==
  /\ cluster = c
  /\ node = [n \in Nodes |-> EmptyNode(n, n)]
  /\ net = {}
  /\ history = [leaders |-> <<>>, log |-> NoEntries, commits |-> {}, membership |-> NoMembership]

(* TLC cannot enumerate `x`, `sent` and `lost`: Model.tla bounds them, and Trace.tla reads them. *)
Next ==
  \E x, sent, lost : \E action \in Actions \cup CopyActions, n \in Nodes : \E t \in Outcomes(action, node[n], x) :
    (\A m \in sent : MaySend(t, m)) /\ Become(t, sent, LAMBDA m : m \in lost)

-----------------------------------------------------------------------------
(* Properties *)

(* A leadership is held at most once; under the paper's rule, so is a term. *)
ElectionSafety ==
  Len(history.leaders) =
    Cardinality({IF cluster.rule = "onePerTerm" THEN TermOf(l) ELSE l : l \in Range(history.leaders)})

(* A leader has everything that earlier leaderships have committed, even after its election. *)
LeaderCompleteness ==
  \A n \in Nodes : IsLeader(node[n]) =>
    \A c \in history.commits : c.leader < node[n].vote.leader => Agree(node[n].log, history.log, c.index)

(* Whatever a node commits, applies or has in a snapshot is a prefix of one history. *)
StateMachineSafety ==
  \A n \in Nodes : LET s == node[n] IN
    s.applied <= s.commit /\ Agree(s.log, history.log, s.commit) /\ IsPrefix(s.snapshot, history.log)

(* If all nodes lost power now, the committed entries would remain on a quorum of the membership that
   committed the last of them, and on a replica. Disks that were lost or rolled back are excused. *)
CommitDurability ==
  LET c == history.membership
      holders == {n \in Voters(c) : \/ IsPrefix(history.log, Recovered(node[n]))
                                    \/ node[n].incarnation \notin {n, c.named[n]} \/ Abstains(node[n])}
  IN \A voters \in Range(c.configs) :
       IsMajority(holders, voters) /\ \E n \in holders \cap voters : ~IsWitness(n)

(* The barrier of a confirmed read covers everything that was committed before the read began. *)
LinearizableReads ==
  \A n \in Nodes : \A read \in node[n].lead.reads :
    read.barrier >= read.floor \/ ~IsConfirmed(node[n], read)

(* A node's vote has reached a leadership that committed what the node takes for committed, and its
   durable vote one that committed what it has applied. So it follows no leader that lacks those entries,
   which the engine would take for a loss of data, and stop. *)
VoteCoversCommit ==
  LET Covers(vote, i) ==
        i = 0 \/ \E c \in history.commits :
                   c.index >= i /\ RuleAllows(cluster.rule, vote, Vote(c.leader, FALSE))
  IN \A n \in Nodes : Covers(node[n].vote, node[n].commit) /\ Covers(node[n].disk.vote, node[n].applied)
=============================================================================
