package hook

// MakeStuck makes connections of cluster, an *mpregtest.Cluster, stop delivering from one node to another, until the
// cluster heals. Unlike a cut, it lets the nodes open new connections. Package mpregtest sets it for this module's tests.
//
// If size is 0, the connections that are open get stuck, as behind a proxy that hangs. Otherwise any connection gets
// stuck at its first write of at least size bytes, as on a path that drops large packets.
var MakeStuck func(cluster any, from, to, size int)
