package wire

import (
	"strconv"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// AppendRequest appends r as a JSON message. If a value cannot be converted to JSON, it
// returns nil and an *rpcerr.Error.
func AppendRequest(dst []byte, r *Request) ([]byte, error) {
	dst = append(dst, `{"role":"rpc",`...)
	if r.U != "" { // requests stored in files have no ID
		dst = append(appendString(append(dst, `"u":`...), r.U), ',')
	}
	dst = append(dst, `"cmds":[`...)
	for i := range r.Commands {
		if i > 0 {
			dst = append(dst, ',')
		}
		var err error
		if dst, err = appendCommand(dst, &r.Commands[i]); err != nil {
			return nil, err
		}
	}
	dst = append(dst, ']')
	if r.hasCommandOptions() || r.Input() != nil {
		if r.Refs != RefsExplicit {
			return nil, errorf(rpcerr.InvalidRequest, "command options require explicit references in JSON")
		}
		dst = appendString(append(dst, `,"refs":`...), refsStrict)
	} else if r.Refs != "" {
		dst = appendString(append(dst, `,"refs":`...), r.Refs)
	}
	if len(r.Return) > 0 {
		dst = appendStrings(append(dst, `,"return":`...), r.Return)
	}
	if r.TimeoutMS > 0 {
		dst = appendFloat(append(dst, `,"timeout_ms":`...), r.TimeoutMS)
	}
	if r.Traceparent != "" {
		dst = appendString(append(dst, `,"traceparent":`...), r.Traceparent)
	}
	if len(r.Headers) > 0 {
		dst = appendHeaders(append(dst, `,"headers":`...), r.Headers)
	}
	if r.ClusterID != "" {
		dst = appendString(append(dst, `,"cluster_id":`...), r.ClusterID)
	}
	if r.Node != "" {
		dst = appendString(append(dst, `,"node":`...), r.Node)
	}
	if r.OnBehalfOf != "" {
		dst = appendString(append(dst, `,"on_behalf_of":`...), r.OnBehalfOf)
	}
	if r.ReturnIntermediate {
		dst = append(dst, `,"return_intermediate_results":true`...)
	}
	if r.IncludeSummary {
		dst = append(dst, `,"include_execution_summary":true`...)
	}
	return append(appendExecOptions(dst, r), '}'), nil
}

// appendExecOptions appends the options that control how r is executed and reported.
func appendExecOptions(dst []byte, r *Request) []byte {
	if r.Stream {
		dst = append(dst, `,"stream":true`...)
	}
	if r.Window > 0 {
		dst = strconv.AppendInt(append(dst, `,"window":`...), int64(r.Window), 10)
	}
	dst = appendWindowBytes(dst, r.WindowBytes)
	if r.Events {
		dst = append(dst, `,"events":true`...)
	}
	if r.WaitForRoute {
		dst = append(dst, `,"wait_for_route":true`...)
	}
	if r.Hedge {
		dst = append(dst, `,"hedge":true`...)
	}
	if r.HedgeMS > 0 {
		dst = appendFloat(append(dst, `,"hedge_ms":`...), r.HedgeMS)
	}
	return dst
}

func appendCommand(dst []byte, c *Command) ([]byte, error) {
	dst = appendString(append(dst, `{"name":`...), c.Name)
	dst = appendString(append(dst, `,"fun":`...), c.Function)
	dst = append(dst, `,"args":[`...)
	for i, arg := range c.Args {
		if i > 0 {
			dst = append(dst, ',')
		}
		if InputOf(arg) != nil {
			dst = append(dst, "null"...)
			continue
		}
		var err error
		if dst, err = appendValue(dst, arg); err != nil {
			return nil, c.notExecuted(errorf(rpcerr.InvalidArgument, "cannot encode args[%d] as JSON: %v", i, err))
		}
	}
	dst = appendInputPosition(append(dst, ']'), c.Args)
	if len(c.Kwargs) > 0 {
		dst = append(dst, `,"kwargs":{`...)
		for i, key := range sortedKeys(c.Kwargs) {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = append(appendString(dst, key), ':')
			var err error
			if dst, err = appendValue(dst, c.Kwargs[key]); err != nil {
				return nil, c.notExecuted(errorf(rpcerr.InvalidArgument, "cannot encode keyword %q as JSON: %v", key, err))
			}
		}
		dst = append(dst, '}')
	}
	if len(c.Locs) > 0 {
		dst = appendStrings(append(dst, `,"locs":`...), c.Locs)
	}
	if len(c.Refs) > 0 {
		dst = appendRefs(append(dst, `,"refs":`...), c.Refs)
	}
	if c.Options != nil {
		var err error
		if dst, err = appendCommandOptions(dst, c); err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}

func appendRefs(dst []byte, refs Refs) []byte {
	dst = append(dst, '{')
	for i, ref := range refs {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendString(dst, ref.Pointer), ':', '[')
		dst = appendString(dst, ref.Command)
		for _, step := range ref.Path {
			dst = appendString(append(dst, ','), step)
		}
		dst = append(dst, ']')
	}
	return append(dst, '}')
}
