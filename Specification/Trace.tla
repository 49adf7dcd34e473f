------------------------------- MODULE Trace -------------------------------
(* Checks that recorded runs of the engine are behaviours of Raft.tla, and have its properties.

   A step of the engine is one or more rows. A row names an action, its argument, and the messages that
   were sent after it; the step's last row also has the engine's state. Nothing is copied from that state:
   the specification computes its own, and the two are compared. *)
EXTENDS Raft, TraceFile, TLC

VARIABLES run, done, taken  \* the trace, the number of its accepted rows, and their actions

Visible(s) ==
  [leader |-> s.vote.leader, elected |-> s.vote.elected, role |-> s.role, granted |-> s.granted,
   last |-> Last(s.log), commit |-> s.commit, applied |-> s.applied, purged |-> s.purged,
   writes |-> Len(s.writes), membership |-> Effective(s),
   matched |-> IF IsLeader(s) THEN [n \in Nodes |-> s.lead.peers[n].matched] ELSE Zeros]

(* These rows only say that a message arrived. If the action is not enabled, the node must ignore it. *)
Arrivals == {"ReceiveAppend", "CountAck", "CountVote", "CountPreVote", "ReceiveOffer"}

Violated ==
  CASE ~ElectionSafety -> "ElectionSafety"
    [] ~LeaderCompleteness -> "LeaderCompleteness"
    [] ~StateMachineSafety -> "StateMachineSafety"
    [] ~CommitDurability -> "CommitDurability"
    [] ~LinearizableReads -> "LinearizableReads"
    [] ~VoteCoversCommit -> "VoteCoversCommit"
    [] OTHER -> ""

(* A verdict ends the run: it has no next state. *)
Reject(row, reason, detail) ==
  /\ Report(run, "rejected at step " \o ToString(row.step) \o ", node " \o ToString(row.node) \o ": "
                   \o row.action \o " " \o reason, detail)
  /\ FALSE

Differences(engine, specified) ==
  [field \in {f \in DOMAIN specified : engine[f] # specified[f]} |->
     [engine |-> engine[field], specification |-> specified[field]]]

Follow(row, action, t) ==
  IF \E m \in row.sent : ~MaySend(t, m)
  THEN Reject(row, "is followed by a forbidden message", CHOOSE m \in row.sent : ~MaySend(t, m))
  ELSE IF \E state \in row.states : state # Visible(t)
  THEN Reject(row, "ends in another state", {Differences(state, Visible(t)) : state \in row.states})
  ELSE /\ Become(t, row.sent, LAMBDA m : m \in row.lost)
       /\ done' = done + 1 /\ taken' = taken \cup {action} /\ UNCHANGED run

Take(row) ==
  \E outcomes \in {Outcomes(row.action, node[row.node], row.argument)} :
    IF outcomes # {} THEN \E t \in outcomes : Follow(row, row.action, t)
    ELSE IF row.action \in Arrivals THEN Follow(row, "Idle", node[row.node])
    ELSE Reject(row, "is not enabled", row.argument)

TraceInit == run \in 1..RunCount /\ Init(Header(run).cluster) /\ done = 0 /\ taken = {}

TraceNext ==
  IF Violated # "" THEN Reject(Row(run, done), "violates a property", Violated)
  ELSE IF done < Header(run).rows THEN \E row \in {Row(run, done + 1)} : Take(row)
  ELSE Report(run, "accepted " \o ToString(Row(run, done).step) \o " steps", Actions \ taken) /\ FALSE

(* Each row has one outcome, so this identifies a state, and spares TLC the hashing of long logs. *)
Progress == <<run, done>>
=============================================================================
