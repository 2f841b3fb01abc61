package control

import "raftlab/linearizability"

// TrialPhase is Operation.Phase for the operations with which an adapter tries its description. They are no part of the load.
const TrialPhase = "trial"

// TrialKeyPrefix begins each key of a trial. An adapter writes these keys itself, so their values are never padded.
const TrialKeyPrefix = "raftlab-"

// Recording calls `send` once, and adds the operation at the node to a history, with the result of that call.
type Recording func(node string, op linearizability.Operation, send func() linearizability.Result)
