package grpctest_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestGrpcurl gives grpcurl no .proto file, so it learns the service from the gateway's reflection.
func TestGrpcurl(t *testing.T) {
	grpcurl := testkit.Program(t, "MPREG_TEST_GRPCURL", "grpcurl")
	address := serveGateway(t, newRelay(t))
	const service = "grpc.testing.TestService"
	for name, c := range map[string]struct {
		flags, args []string
		want        []string // parts of the output, in order
		status      int      // 64 plus the gRPC code of a failed call
	}{
		"list services": {args: []string{"list"}, want: []string{service}},
		"list methods":  {args: []string{"list", service}, want: []string{service + ".EmptyCall", service + ".UnaryCall"}},
		"describe a method": {
			args: []string{"describe", service + ".StreamingOutputCall"},
			want: []string{"( .grpc.testing.StreamingOutputCallRequest ) returns ( stream .grpc.testing.StreamingOutputCallResponse )"},
		},
		"describe a message": {args: []string{"describe", "grpc.testing.Payload"}, want: []string{"bytes body = 2;"}},
		"unary": {
			flags: []string{"-d", `{"response_size": 3}`},
			args:  []string{service + "/UnaryCall"},
			want:  []string{`"body": "AAAA"`},
		},
		"server stream": {
			flags: []string{"-d", `{"response_parameters": [{"size": 1}, {"size": 2}]}`},
			args:  []string{service + "/StreamingOutputCall"},
			want:  []string{`"body": "AA=="`, `"body": "AAA="`},
		},
		"client stream": {
			flags: []string{"-d", `{"payload": {"body": "AA=="}} {"payload": {"body": "AAAA"}}`},
			args:  []string{service + "/StreamingInputCall"},
			want:  []string{`"aggregatedPayloadSize": 4`},
		},
		"bidirectional stream": {
			flags: []string{"-d", `{"response_parameters": [{"size": 2}]} {"response_parameters": [{"size": 1}]}`},
			args:  []string{service + "/FullDuplexCall"},
			want:  []string{`"body": "AAA="`, `"body": "AA=="`},
		},
		"metadata": {
			flags: []string{"-v", "-H", "x-grpc-test-echo-initial: first", "-H", "x-grpc-test-echo-trailing-bin: q6ur"},
			args:  []string{service + "/UnaryCall"},
			want:  []string{"Response headers", "x-grpc-test-echo-initial: first", "Response trailers", "x-grpc-test-echo-trailing-bin: q6ur"},
		},
		"status": {
			flags:  []string{"-d", `{"response_status": {"code": 5, "message": "no such order"}}`},
			args:   []string{service + "/UnaryCall"},
			want:   []string{"Code: NotFound", "Message: no such order"},
			status: 64 + 5,
		},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(patient(t), grpcurl, slices.Concat(c.flags, []string{"-plaintext", address}, c.args)...)
			out, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != c.status {
				t.Fatalf("got %v, want the exit status %d:\n%s", err, c.status, out)
			}
			rest := string(out)
			for _, part := range c.want {
				var found bool
				if _, rest, found = strings.Cut(rest, part); !found {
					t.Fatalf("the output lacks %s, or has it too early:\n%s", part, out)
				}
			}
		})
	}
}
