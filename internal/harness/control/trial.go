package control

import "raftlab/linearizability"

// TrialPhase is Operation.Phase for the operations with which an adapter tries its description. They are no part of the load.
const TrialPhase = "trial"

// Recording calls `send` once, and adds the operation at the node to a history, with the result of that call.
type Recording func(node string, op linearizability.Operation, send func() linearizability.Result)
