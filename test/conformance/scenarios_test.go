package conformance_test

// A scenario checks one guarantee, in the same way on every path.
type scenario struct {
	name      string
	run       func(*cell)
	guarantee string
}

var scenarios = []scenario{
	{"executed/once", executedOnce, "A successful call runs its function once."},
	{"executed/unknown-function", unknownFunction, "An unknown function is `not_found`, not executed."},
	{"executed/bad-arguments", badArguments, "Arguments that do not fit are `invalid_argument`, not executed."},
	{"executed/panic", panics, "A panic is `internal` (an exception `failed`), executed, not retried, and reveals no stack."},
	{"executed/lost-executor", lostExecutor, "A call whose executor crashes may have run, and is not retried."},
	{"executed/idempotent-retry", idempotentRetry, "An idempotent call moves to another executor after a crash."},
	{"executed/wide-retry", wideRetry, "So do all calls of a request that is wider than the retry budget."},
	{"executed/lost-retry", lostRetry, "A retry that finds no executor does not deny the first run."},
	{"crash/fatal-call", fatalCall("block-idempotent"), "A call fails as the likely cause once two workers have crashed while running it."},
	{"crash/resent-call", fatalCall("block"), "So it does if its client sends it again."},
	{"crash/bystander", bystanderOfFatalCall, "The calls of a crashed worker are retried on different workers."},
	{"executed/idempotent-client", idempotentNotExecuted, "A command without a provider stays not executed for an idempotent client, which repeats nothing."},
	{"executed/lost-coordinator", lostCoordinator, "A call whose coordinator crashes may have run, and is canceled."},

	{"errors/plain", plainError, "A function's error is `failed`, with its message."},
	{"errors/application", applicationError, "An application's code and details arrive, with the place of the failure."},
	{"errors/registered", registeredErrors, "Registered errors arrive with their codes and fields, also wrapped or joined."},
	{"errors/registered-paths", registeredErrorPaths, "So they do from graphs, fan-outs, streams and nested calls."},

	{"deadline/propagates", deadlinePropagates, "The function and its nested calls get the caller's deadline."},
	{"deadline/expires", deadlineExpires, "The caller gets `deadline_exceeded`, even if the function keeps running."},
	{"deadline/frozen-node", deadlineWithFrozenNode, "So it does if the node has stopped responding."},

	{"cancel/call", cancelCall, "Cancellation reaches the function."},
	{"cancel/nested", cancelNested, "Cancellation reaches the calls that the function makes."},
	{"cancel/disconnect", cancelByDisconnect, "Losing the caller's connection cancels its calls."},

	{"drain/coordinator", drainCoordinator, "A draining node finishes its calls and rejects new ones."},
	{"drain/server-client", drainServerClient, "A running function can call through `Server.Client` while its node drains."},
	{"drain/executor", drainExecutor, "A draining executor finishes its calls while new ones run elsewhere."},
	{"drain/worker-moves", workerMoves, "A worker moves in its node's lame-duck period, even if its URL first leads back, and no call fails."},
	{"routing/hang", hangingProvider, "A provider whose calls hang gets almost no more."},
	{"routing/sharded", shardedFunction, "A sharded function needs a key, whose calls wait for its owner although another provider is idle."},
	{"routing/moved-stream", movedStream, "A stream of a sharded function ends as unavailable after its key has moved."},
	{"availability/joining", joiningCoordinator, "A node that has just started waits for the functions of the others."},
	{"availability/ready", readyReplacement, "Once a new provider is ready, the old one can stop."},
	{"availability/connection", brokenConnection, "An idempotent call survives a broken connection to its only provider."},
	{"availability/chain", chainInDrain, "A draining node leaves the rest of a chain to another provider."},
	{"availability/handover", resultOutlivesHolder, "A large result outlives the drain of the node that holds it."},
	{"membership/isolated", isolatedCoordinator, "A wildcard does not pass for complete on a node that has lost all its peers."},
	{"membership/outage", outageBeforeJoin, "A node that joins later tells an outage from an unknown name."},
	{"membership/prefix", listingByPrefix, "A listing omits the functions that lack the prefix in its header."},
	{"membership/outsider", outsiderAtSeed, "No call runs on a node without credentials at a seed's address."},
	{"move/cut-off", leavesCutOffNode, "A call that a cut-off node cannot run succeeds through another URL."},
	{"move/crashed", leavesCrashedNode, "Idempotent calls survive the crash of their coordinator, however many they are."},
	{"move/silent", leavesSilentNode, "An idempotent call is also sent to another node if its node stops responding."},
	{"move/recovered", recoversFromSilence, "If that node responds again, a second attempt is canceled only if it is behind the first."},
	{"move/pausing", leavesPausingNode, "A client leaves a node that keeps pausing, and keeps its running calls."},
	{"move/spread", spreadsAfterJoin, "After a node has joined, clients spread over their URLs without losing a call."},
	{"drain/failover", drainFailover, "A client moves to its next URL and keeps its running calls."},
	{"drain/timeout", drainTimeout, "After `DrainTimeout`, running calls are canceled and fail."},

	{"limits/in-flight", limitInFlight, "`MaxInFlight` rejects excess requests other than monitoring calls, and the node reports that symptom, until a slot is free."},
	{"limits/in-flight-bytes", limitInFlightBytes, "`MaxInFlightBytes` rejects requests by size."},
	{"limits/memory", limitMemory, "A node rejects requests that do not fit `MemoryLimitBytes`."},
	{"limits/concurrent", limitConcurrent, "`MaxConcurrent` queues four calls per slot and rejects the rest."},
	{"limits/concurrent-timeout", limitConcurrentAfterTimeout, "A call that has timed out keeps its slot until its function returns."},
	{"limits/request-size", limitRequestSize, "A request above `MaxMessageBytes` is not executed."},
	{"limits/result-size", limitResultSize, "A result above `MaxMessageBytes` is an error, executed."},
	{"limits/arguments", limitArguments, "A request with too many arguments is not executed."},

	{"values/round-trip", roundTrip, "Large integers, Unicode, null and nested values arrive unchanged."},
	{"values/whole-float", wholeFloat, "`1.0` does not become an integer."},
	{"values/own-types", ownMethods, "Enum keys, whole floats and inner objects without a known field fit the function's types."},
	{"values/nil", nilContainers, "A nil slice or map fits a parameter that is a list or a map."},
	{"values/exact-json", exactJSON, "A value that CBOR would change, such as `12.50`, arrives unchanged in a call, a graph and a fan-out."},
	{"values/mixed", mixedValue, "In a value that needs CBOR, a decimal stays a number and a ranking keeps its order."},
	{"values/bytes", byteValues, "Bytes arrive unchanged, as base64 in JSON."},
	{"values/binary-arguments", binaryArguments, "The caller's own types for bytes and arrays fit the function's."},
	{"values/binary-results", binaryResults, "Bytes and arrays return with their types."},
	{"values/signature", signature, "`mpreg.describe` has the types of a function's parameters."},
	{"values/keywords", keywords, "Keyword arguments arrive, alone or after positional ones."},
	{"values/named", namedParameters, "Named parameters take keywords, also after positional arguments."},
	{"values/generated", generatedCall, "A generated function returns its plain result in the public JSON shape, or the arguments that it changes."},
	{"values/hidden-fields", hiddenFields, "It refuses hidden fields to a caller without its generated code or a node's rights, unless they are granted."},
	{"values/protobuf", binaryMessages, "Messages in the binary codec arrive, and `Field`, `Each` and `Put` work on them."},
	{"values/indefinite", indefiniteLengths, "CBOR with indefinite lengths arrives like any other."},
	{"values/misplaced-option", misplacedOption, "A call option among the arguments is `invalid_argument`, not executed."},
	{"values/stored", storedValue, "A `Value` that a function stores survives later requests."},

	{"context/headers", headers, "Headers reach the function and its nested calls."},
	{"context/printed", printedContext, "A printed or logged context shows no header value."},
	{"context/isolated", isolatedContext, "An isolated function sees no context value of its caller, and does not inherit its client."},
	{"context/kept", keptContext, "A context that a function keeps still describes its own call."},

	{"graph/references", graphReferences, "Commands use whole results and parts of results."},
	{"graph/misspelled-put", misspelledPut, "A `Put` into a nested field that does not exist is `invalid_argument`, not executed."},
	{"graph/large-result", graphLargeResult, "A result above `KeepBytes` reaches the command that uses it."},
	{"graph/beside-batch", graphBesideBatch, "A small graph runs while another caller's batch of large results waits for memory."},
	{"graph/after", graphOrder, "A command starts only when its predecessor has succeeded, and both results are returned."},
	{"graph/fail-fast", graphFailFast, "The first failure cancels running commands and starts no others."},
	{"graph/chain-failure", chainFailure, "A failure within a chain names its command, and repeats or starts no other."},
	{"graph/http-status", statusOfMismatch, "`HTTPStatus` is 500 if a result has the wrong type for the next command, and 400 if a literal has."},
	{"graph/chain-cancel", chainCanceled, "Cancellation reaches the running command of a chain, and starts no other."},

	{"fan-out/map", mapOverResult, "A command maps over a result, a field or another map, in order."},
	{"fan-out/fields", mapOverFields, "A command takes fields of each element."},
	{"fan-out/large-results", mapOverLargeResults, "Element results above `KeepBytes` reach the commands that use them."},
	{"fan-out/merge-fields", mergeFields, "A command takes a field of each result as one list, whatever their size."},
	{"fan-out/missing-field", mergeMissingField, "If a result lacks that field, the command is `invalid_argument`, not executed."},
	{"fan-out/fallback-field", mergeFallback, "A fallback contributes its own field, or null."},
	{"fan-out/generated", generatedGraph, "Generated functions pass results on, fan out and merge. A value with a renamed field is an error."},
	{"fan-out/failure", mapFails, "A failed element fails the request, and the error names it."},
	{"fan-out/shard-list", shardList, "The response lists the shard of each result, which is the call's last loc."},
	{"fan-out/own-shard", ownShard, "A function is told its shard, and only in a fan-out."},
	{"fan-out/own-locs", onlyCallersLocs, "A function sees no locs that routing has added."},
	{"fan-out/plain", plainFanOut, "A lone fan-out returns the list of results, also with `--each` and `?each=`."},
	{"fan-out/require-shards", requireShards, "Fewer shards than required are `unavailable`, not executed."},

	{"partial/fallback", fallback, "A fallback replaces an optional command that fails or is late."},
	{"partial/reported", fallbackReported, "The response says which fallbacks were used, and why."},
	{"partial/element", elementFallback, "A fallback replaces one element of a map, and the response names it."},
	{"partial/shard", shardFallback, "The response names each shard with a fallback, and each pattern without a match."},
	{"partial/missing-shard", missingShard, "A shard whose last provider has died is reported, or is an error if required."},
	{"partial/stopped-shard", stoppedShard, "One whose last node or worker has stopped is reported too, and is an error only if too few remain."},
	{"partial/deadline", fallbackAfterDeadline, "No fallback is used once the request's own deadline has passed."},

	{"stream/order", streamOrder, "Items arrive in order, once each."},
	{"stream/long", streamLong, "So they do in a fast stream that is far longer than its first window."},
	{"stream/large-item", streamLargeItem, "An item may be larger than the window."},
	{"stream/memory-limit", streamWithMemoryLimit, "Concurrent streams of large items arrive whole on nodes with a memory limit."},
	{"stream/conversions", streamConversions, "A stream can be read as a list, and a result as a stream."},
	{"stream/error", streamError, "An error follows the items that preceded it."},
	{"stream/backpressure", streamBackpressure, "A slow caller stalls its function, and no other call."},
	{"stream/caller-leaves", streamCallerLeaves, "The function stops when its caller leaves."},
	{"stream/interrupted-read", streamInterruptedRead, "After a failed or interrupted read, the next one does not report a clean end."},
	{"stream/lost-executor", streamLostExecutor, "A stream that has delivered an item is never retried."},

	{"input/list", inputList, "A list, or the result of a command, fits a parameter for an input stream."},
	{"input/unsupported", inputUnsupported, "A function without such a parameter rejects a stream unread."},
	{"input/denied", inputDenied, "Nothing is read for a caller that may not make the call."},
	{"input-stream/order", inputOrder, "Items reach the function in order, once each, and then a clean end."},
	{"input-stream/bidirectional", inputBidirectional, "The caller can wait for a reply to each item before it sends the next."},
	{"input-stream/rejected", inputRejected, "Nothing is read for a call that is not executed."},
	{"input-stream/bad-arguments", inputBadArguments, "Nor for one whose other arguments do not fit."},
	{"input-stream/bad-item", inputBadItem, "An item that does not fit is `invalid_argument`, executed."},
	{"input-stream/early-return", inputEarlyReturn, "The producer stops when the function returns."},
	{"input-stream/producer-fails", inputProducerFails, "A failed producer is an error for the function, never a clean end."},
	{"input-stream/cancel", inputCanceled, "So is cancellation."},
	{"input-stream/deadline", inputDeadline, "So is an expired deadline."},
	{"input-stream/disconnect", inputDisconnect, "So is the loss of the caller's connection."},
	{"input-stream/lost-coordinator", inputLostCoordinator, "So is the loss of the coordinator."},
	{"input-stream/failover", inputFailover, "An idempotent call moves to another executor until its function reads."},
	{"input-stream/lost-executor", inputLostExecutor, "Afterwards it is never retried."},
	{"input-stream/hedge", inputNotHedged, "It is never hedged."},
	{"input-stream/client-interceptor", inputClientInterceptor, "A client's interceptor can retry until then, and later gets the same error."},
	{"input-stream/node-interceptor", inputNodeInterceptor, "So can a node's."},
	{"input-stream/backpressure", inputBackpressure, "A slow function stalls its producer, and no other call."},
	{"input-stream/memory", inputMemory, "A stream counts against `MaxInFlightBytes` until it ends."},
	{"input-stream/drain", inputDrain, "A stream completes while its nodes drain."},

	{"isolation/blocked", blockedFunction, "A fast function that starts to block does not block other calls."},
	{"isolation/queue", queueFilledByOthers, "A caller that fills a function's queue does not keep another caller out."},
	{"isolation/large-result", largeResultOfOthers, "One caller's large result does not throttle another's calls."},
	{"isolation/sizes", mixedSizes, "Concurrent results of any size arrive whole."},

	{"access/identity", callerIdentity, "The function and its nested calls see the caller's identity."},
	{"access/denied", accessDenied, "A function outside the access file is not executed."},
	{"access/chain", deniedInChain, "The commands before a forbidden one in a chain run, and no others."},
	{"access/authorizer", fileAndEntryAuthorizer, "An access file and an entry authorizer both apply."},
	{"access/replaced", replacedRegistration, "A registration that replaces the authorized one is authorized again."},
	{"access/reload", replacedToken, "A token that a reload has replaced starts no call, while its running calls continue."},
	{"access/tenant", tenantAtPermittedReplica, "A call goes to a replica that its caller may use, where the function reads a nested claim."},
	{"access/node-call", limitedNode, "A function sees which node has called it, and is not executed unless `node_call` permits that node."},
	{"access/certificate", certificateAlone, "With `WithClientCAs`, a certificate identifies a caller. One without an entry is named in the error."},
	{"access/unknown-token", unknownToken, "A caller with an unknown token executes nothing."},
	{"closed/other-machine", otherMachine, "A node without authentication executes nothing for another machine, and the error says why."},

	{"credentials/revoked", rejectsCalls(revoke), "A revoked token makes no new calls."},
	{"credentials/expired", rejectsCalls(expire), "An expired token makes no new calls."},
	{"credentials/renewed", renewedToken, "A client with a token callback loses no call when its token is replaced."},
	{"credentials/renewed-file", renewedInGo(tokenFile), "A Go client presents a new token from its file while a call runs."},
	{"credentials/renewed-func", renewedInGo(tokenFunc), "So it does with a token from its function."},
	{"credentials/outage", authenticatorOutage, "If the authenticator is unavailable, so is the call."},
	{"credentials/revoked-stream", endsStream(revoke), "A stream ends after its token is revoked."},
	{"credentials/expired-stream", endsStream(expire), "A stream ends after its token expires."},

	{"observation/calls", metricsCountCalls, "Metrics count each call once, with its outcome."},
	{"observation/rejections", metricsCountRejections, "Metrics count each rejection once, with its limit."},
	{"observation/kept-context", keptObserverContext, "A context that an observer keeps still describes its own request."},

	{"oncall/errors", errorsAreCounted, "The cluster counts each error once, by kind, and keeps its message."},
	{"oncall/answers", answersAreNotFailures, "An error with an application code does not count towards a problem."},
	{"oncall/hung-calls", hungCallsAreCounted, "Running calls are listed, and a timeout counts while the function still runs."},
	{"oncall/rejections", rejectionsAreCounted, "A rejected request counts as an error of its function."},
	{"oncall/in-caller", errorsInCallerAreCounted, "So do arguments that the caller cannot encode, and results that it cannot decode."},
	{"oncall/signatures", signaturesDisagree, "`mpreg.describe` lists each version of a function with its nodes, and calls reach the one that fits."},
}

// An exclusion says why scenarios do not apply to some callers, executors or profiles.
type exclusion struct {
	scenarios []string // names or glob patterns
	on        []string
	reason    string
}

var exclusions = []exclusion{
	{[]string{"crash/*"}, []string{local, remote}, "The executor is not a worker."},
	{[]string{"drain/worker-moves"}, []string{local, remote, worker}, "Moving is a feature of the workers' SDKs."},
	{[]string{"crash/resent-call"}, []string{"in-process", "client-for", "websocket", "http", "cli"}, "The caller never sends a request again."},
	{
		[]string{"executed/lost-executor", "executed/*-retry", "drain/executor", "stream/lost-executor", "input-stream/failover", "input-stream/lost-executor"},
		[]string{local}, "The executor is the coordinator, which has its own scenario.",
	},
	{
		[]string{"executed/lost-coordinator", "cancel/disconnect", "drain/failover", "move/*", "deadline/frozen-node", "input-stream/disconnect", "input-stream/lost-coordinator"},
		[]string{"in-process", "client-for"}, "The caller is part of the coordinator.",
	},
	{
		[]string{"drain/failover", "deadline/frozen-node", "move/*"},
		[]string{"websocket", "http"}, "Failover and local timeouts are features of client libraries.",
	},
	{
		[]string{"executed/bad-arguments", "input-stream/bad-arguments"},
		[]string{javascriptWorker}, "The worker does not check arguments.",
	},
	{
		[]string{"values/named"},
		[]string{worker, javascriptWorker}, "The worker's parameters have no names.",
	},
	{
		[]string{"values/exact-json"},
		[]string{"websocket", "http", "cli", "python", "python-blocking", "javascript", worker, pythonWorker, javascriptWorker},
		"Only Go types have marshal methods.",
	},
	{
		[]string{"values/generated", "values/hidden-fields", "fan-out/generated"},
		[]string{worker, pythonWorker, javascriptWorker}, "The generator writes Go code.",
	},
	{[]string{"values/mixed"}, []string{worker, pythonWorker, javascriptWorker}, "The result is a Go type with marshal methods."},
	{
		[]string{"values/own-types", "values/nil", "graph/http-status"},
		[]string{worker, javascriptWorker}, "The worker does not convert arguments.",
	},
	{
		[]string{"values/protobuf"},
		[]string{"websocket", "http", "cli", "python", "python-blocking", "javascript"}, "Only Go has the binary codec.",
	},
	{
		[]string{"values/signature", "oncall/signatures"},
		[]string{worker}, "The worker declares no signatures.",
	},
	{
		[]string{"values/stored", "context/kept", "context/isolated", "drain/server-client"},
		[]string{worker, pythonWorker, javascriptWorker}, "A worker shares no memory with the node.",
	},
	{
		[]string{"limits/in-flight-bytes", "limits/request-size", "limits/result-size", "limits/arguments", "input-stream/memory"},
		[]string{"in-process"}, "The limit applies to messages, and an in-process call has none.",
	},
	{
		[]string{"limits/arguments"},
		[]string{"go-cbor", "client-for", stubsCaller, "cli", "python", "python-blocking", "javascript", remote, worker, pythonWorker, javascriptWorker, secured},
		"The request is expensive, so it runs once per decoder: frames, JSON and HTTP.",
	},
	{[]string{"move/crashed", "move/silent", "move/recovered", "move/pausing", "move/spread"}, []string{"cli"}, "The caller connects again for each request."},
	{[]string{"closed/other-machine"}, []string{secured}, "The node has authentication."},
	{[]string{"closed/other-machine"}, []string{"in-process", "client-for"}, "The application decides whom it calls for."},
	{[]string{"closed/other-machine"}, []string{"websocket"}, "The handshake fails, so this caller cannot send a request."},
	{[]string{"membership/isolated"}, []string{remote}, "The executor is a peer of the coordinator."},
	{[]string{"membership/outage", "membership/outsider"}, []string{worker, pythonWorker, javascriptWorker}, "The function has no executor."},
	{
		[]string{"availability/*", "move/*", "access/tenant"},
		[]string{local, worker, pythonWorker, javascriptWorker}, "The scenario is about calls between nodes.",
	},
	{
		[]string{"access/*", "credentials/*", "input/denied"},
		[]string{"in-process"}, "In-process calls need no credentials.",
	},
	{
		[]string{"access/*", "credentials/*", "input/denied", "membership/outsider", "observation/calls", "observation/rejections"},
		[]string{bare}, "The profile has no credentials and no metrics.",
	},
	{
		[]string{"input/unsupported", "input/denied", "input-stream/rejected", "input-stream/bad-arguments"},
		[]string{"cli"}, "A pipe accepts input before the process reads it.",
	},
	{
		[]string{"input-stream/hedge"},
		[]string{"http", "cli"}, "The caller has no option for hedging a call with an input stream.",
	},
	{
		[]string{"input-stream/hedge"},
		[]string{worker, pythonWorker, javascriptWorker}, "A hedge goes to another node, and the workers share one.",
	},
	{
		[]string{"stream/memory-limit"},
		[]string{pythonWorker, javascriptWorker}, "The worker builds its items outside of the node's memory.",
	},
	{
		[]string{"input-stream/client-interceptor"},
		[]string{"websocket", "http", "cli", "python", "python-blocking", "javascript"}, "Only the Go client has interceptors.",
	},
	{
		[]string{"cancel/call", "cancel/nested", "graph/chain-cancel", "input-stream/cancel"},
		[]string{"python-blocking"}, "Only a timeout or a signal interrupts a blocking call.",
	},
	{
		[]string{"limits/concurrent-timeout"},
		[]string{worker}, "The worker does not tell the node when a canceled call has ended.",
	},
	{
		[]string{"values/whole-float"},
		[]string{"javascript", javascriptWorker}, "JavaScript does not distinguish `1.0` from `1`.",
	},
	{
		[]string{"values/binary-results"},
		[]string{"go-json", "go-cbor", "in-process", "client-for", "websocket", "http", "cli"}, "A Go caller chooses the type of a result, and the others read JSON.",
	},
	{
		[]string{"credentials/renewed-file", "credentials/renewed-func"},
		[]string{"go-cbor", "client-for", stubsCaller, "websocket", "http", "cli", "python", "python-blocking", "javascript"},
		"The scenario is about the Go client's connection, whatever its codec.",
	},
	{[]string{"fan-out/own-locs"}, []string{pythonWorker, javascriptWorker}, "They get the same message as the plain worker."},
	{[]string{"credentials/outage"}, []string{"websocket"}, "The error is the response to the `auth` message, which this caller ignores."},
	{
		[]string{"credentials/renewed"},
		[]string{"go-json", "go-cbor", "client-for", stubsCaller, "websocket", "http", "cli"}, "Only the SDKs ask for a new token when a call is rejected.",
	},
	{
		[]string{"context/printed"},
		[]string{worker}, "The context of this worker is made by the suite.",
	},
	{
		[]string{"access/replaced"},
		[]string{local, worker, pythonWorker, javascriptWorker}, "The entry node authorizes its own registrations as it calls them.",
	},
	{
		[]string{"input-stream/memory"},
		[]string{"client-for"}, "The application's server reads the items.",
	},
	{
		[]string{"values/indefinite"},
		[]string{"go-json", "go-cbor", "in-process", "client-for", "cli", "python", "python-blocking", "javascript"},
		"The caller writes only definite lengths.",
	},
	{
		[]string{"values/misplaced-option", "graph/misspelled-put", "oncall/in-caller"},
		[]string{"websocket", "http", "cli", "python", "python-blocking", "javascript"}, "Only a Go program can make the mistake.",
	},
	{
		[]string{
			"graph/*", "fan-out/*", "partial/*", "executed/wide-retry", "executed/idempotent-client", "errors/application",
			"availability/chain", "availability/handover", "routing/sharded",
		},
		[]string{stubsCaller}, "The scenario sends only call graphs, and a stub makes single calls.",
	},
	{
		[]string{
			"values/*", "oncall/signatures", "oncall/in-caller", "executed/bad-arguments", "stream/large-item", "stream/conversions", "input/*", "input-stream/bad-item",
			"input-stream/rejected", "input-stream/bad-arguments", "access/replaced", "access/tenant", "routing/moved-stream", "context/isolated",
			"membership/prefix",
		},
		[]string{stubsCaller}, "Generated code fixes the methods, their kinds and their types.",
	},
	{
		[]string{"graph/http-status"},
		[]string{"websocket", "http", "cli", "python", "python-blocking", "javascript"}, "The scenario uses the Go client's API.",
	},
	{[]string{"access/node-call"}, []string{local}, "The call comes through no other node."},
}
