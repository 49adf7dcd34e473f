----------------------------- MODULE TraceFile -----------------------------
(* Reads traces. TLC replaces these definitions by the methods of TraceFile.java. *)
RunCount == CHOOSE count : TRUE
Header(run) == CHOOSE header : TRUE
Row(run, i) == CHOOSE row : TRUE
Report(run, verdict, detail) == TRUE
=============================================================================
