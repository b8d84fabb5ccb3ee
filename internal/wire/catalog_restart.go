package wire

// WorkerRestarting is the cause of the absence in which a node lists the offers that it expects back from its own
// supervised workers. A node has at most one, with the serial 0.
const WorkerRestarting AbsenceCause = 3
