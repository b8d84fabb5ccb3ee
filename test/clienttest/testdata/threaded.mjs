// threaded returns its shard from a worker thread.
export function threaded() { return [this.shard]; }
