package hosttest_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// embedded configures a program that embeds a node. It serves tests that need their own functions, or calls that the node
// itself makes.
type embedded struct {
	Name   string
	Listen string
	Peers  []string

	// Provider makes the node provide the functions "sender" and "report".
	Provider bool

	// Caller makes the node call "sender" in the background, so that an outage finds calls on the connection.
	Caller bool

	// Rate limits the bytes per second that all accepted connections send together. 0 means no limit.
	Rate int
}

// embed starts the program on the host.
func (h *host) embed(e embedded) *process {
	h.t.Helper()
	e.Name, e.Listen = h.name, h.at()
	text, err := json.Marshal(e)
	if err != nil {
		h.t.Fatal(err)
	}
	return h.start("embedded", string(text))
}

// ask sends a command to the process, and returns its response.
func (p *process) ask(command string) string {
	p.t.Helper()
	p.say(command)
	return p.line()
}

// debugLog returns a logger for standard error, which a failed test prints.
func debugLog() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// runEmbedded runs a node, and responds to each line of in with one line:
//
//	call   calls "sender", and prints "direct", "relayed" or the error
//	alive  prints the number of live members
//	sent   prints the number of bytes sent within the rate limit
func runEmbedded(text string, in io.Reader, out io.Writer) error {
	var e embedded
	if err := json.Unmarshal([]byte(text), &e); err != nil {
		return err
	}
	listener, err := net.Listen("tcp4", e.Listen)
	if err != nil {
		return err
	}
	slow := &slowListener{Listener: listener, rate: e.Rate}
	if e.Rate > 0 {
		listener = slow
	}
	s, err := mpreg.NewServer(mpreg.Config{Name: e.Name, Peers: e.Peers, Insecure: true}, mpreg.WithListener(listener), mpreg.WithLogger(debugLog()))
	if err != nil {
		return err
	}
	if e.Provider {
		provide(s)
	}
	ctx := context.Background()
	go func() { fmt.Fprintln(os.Stderr, "node stopped:", s.Serve(ctx)) }()
	if err := s.Ready(ctx); err != nil {
		return err
	}
	if e.Caller {
		go e.keepCalling(s)
	}
	fmt.Fprintln(out, "listening")
	commands := bufio.NewScanner(in)
	for commands.Scan() {
		switch commands.Text() {
		case "call":
			fmt.Fprintln(out, e.routeOfCall(s))
		case "alive":
			fmt.Fprintln(out, s.Status().Members.Alive)
		case "sent":
			fmt.Fprintln(out, slow.sent.Load())
		default:
			return fmt.Errorf("unknown command %q", commands.Text())
		}
	}
	return commands.Err()
}

// provide registers "sender", which returns the address from which the call arrived, and "report", whose result has the
// requested size in every codec.
func provide(s *mpreg.Server) {
	s.MustRegister("sender", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Peer })
	s.MustRegister("report", func(size int) string {
		debugLog().Info("report started")
		return strings.Repeat("x", size)
	})
}

// routeOfCall makes one call from the node, and returns how it reached the provider.
func (e embedded) routeOfCall(s *mpreg.Server) string {
	sender, err := mpreg.Call[string](context.Background(), s.Client().With(mpreg.Timeout(time.Second)), "sender")
	if err != nil {
		return fmt.Sprintf("%q", err)
	}
	if own, _, _ := strings.Cut(e.Listen, ":"); strings.HasPrefix(sender, own+":") {
		return "direct"
	}
	return "relayed"
}

// keepCalling starts calls at a steady rate, and logs each change of their route.
func (e embedded) keepCalling(s *mpreg.Server) {
	var last atomic.Value
	for range time.Tick(pause) {
		go func() {
			if route := e.routeOfCall(s); last.Swap(route) != route {
				debugLog().Info("route changed", "route", route)
			}
		}()
	}
}

// download fetches a report with an idempotent call. It prints the size of the result, or the error.
func download(url string, in io.Reader, out io.Writer) error {
	client := mpreg.NewClient(url, mpreg.Idempotent(), mpreg.WithLogger(debugLog()))
	defer client.Close()
	go func() {
		report, err := mpreg.Call[string](context.Background(), client, "report", reportBytes)
		if err != nil {
			fmt.Fprintf(out, "%q\n", err)
			return
		}
		fmt.Fprintln(out, len(report))
	}()
	_, err := io.Copy(io.Discard, in)
	return err
}

// slowListener makes its connections share a slow uplink. It limits the sender, so that an outage finds unacknowledged data
// to retransmit. A slow reader would only close the receive window.
type slowListener struct {
	net.Listener
	rate int // bytes per second
	sent atomic.Int64

	mu   sync.Mutex
	busy time.Time // the uplink carries earlier bytes until then
}

func (l *slowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	// What the kernel buffers during an outage leaves at full speed afterwards.
	_ = conn.(*net.TCPConn).SetWriteBuffer(16 << 10) // fails only if the connection is closed
	return &slowConn{Conn: conn, uplink: l}, nil
}

// reserve returns when the uplink will have carried n more bytes.
func (l *slowListener) reserve(n int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	// A writer that woke up late may catch up, so that the rate holds on a busy machine.
	if earliest := time.Now().Add(-100 * time.Millisecond); l.busy.Before(earliest) {
		l.busy = earliest
	}
	l.busy = l.busy.Add(time.Duration(n) * time.Second / time.Duration(l.rate))
	return l.busy
}

type slowConn struct {
	net.Conn
	uplink *slowListener
}

func (c *slowConn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		n := min(len(p)-written, 8<<10)
		testkit.Delay(time.Until(c.uplink.reserve(n)))
		n, err = c.Conn.Write(p[written : written+n])
		written += n
		c.uplink.sent.Add(int64(n))
	}
	return written, err
}
