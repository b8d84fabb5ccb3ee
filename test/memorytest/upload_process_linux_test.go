package memorytest_test

import (
	"bufio"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// roleVariable makes the test binary act as a node, or as a caller with the named protocol.
const roleVariable = "MPREG_TEST_UPLOAD_ROLE"

// playRole runs one process of a test.
func playRole(role string) (err error) {
	switch role {
	case "node":
		err = serve(os.Args[1:])
	case "limited":
		err = serveLimited()
	case "graph":
		err = serveGraphs(os.Args[1:])
	default:
		err = call(role, os.Args[1], os.Args[2])
	}
	if err != nil {
		return err
	}
	return reportMemory()
}

// say reports a line to the test.
func say(line string) { _, _ = fmt.Fprintln(os.Stdout, line) }

// reportMemory reports the peak resident memory. The exit status's Maxrss would include that of the parent.
func reportMemory() error {
	status, err := os.ReadFile("/proc/self/status")
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	peak, _, _ = strings.Cut(peak, "kB")
	say(strings.TrimSpace(peak))
	return err
}

// checksum returns the size and the CRC of r. A cryptographic hash would take most of the test's time.
func checksum(r io.Reader) (string, error) {
	hash := crc32.NewIEEE()
	n, err := io.Copy(hash, r)
	return fmt.Sprintf("%d-%x", n, hash.Sum(nil)), err
}

// serve runs a node until SIGTERM. It is the relay if it has a peer.
func serve(peers []string) error {
	s, err := mpreg.NewServer(mpreg.Config{Peers: peers, DrainTimeout: time.Hour}, mpreg.WithLogger(testkit.Quiet))
	if err == nil && len(peers) == 0 {
		err = s.Register("checksum", checksum)
	}
	if err != nil {
		return err
	}
	return serveUntilSignal(s)
}

// serveUntilSignal reports the URL of a node, and runs it until SIGTERM.
func serveUntilSignal(s *mpreg.Server) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go func() {
		if s.Ready(ctx) == nil {
			say(s.URL())
		}
	}()
	return s.Serve(ctx)
}

// call uploads the given number of MiB. After the first it waits for a line on standard input. It reports
// the function's checksum and its own.
func call(protocol, url, mib string) error {
	size, err := strconv.ParseInt(mib, 10, 64)
	if err != nil {
		return err
	}
	block := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(block)
	body, w := io.Pipe()
	sent := make(chan string, 1)
	go func() {
		hash := crc32.NewIEEE()
		out := io.MultiWriter(hash, w)
		for i := range size {
			copy(block, strconv.FormatInt(i, 10)) // no two blocks are equal
			if _, err := out.Write(block); err != nil {
				return // the call has failed
			}
			if i == 0 {
				say("started")
				_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
			}
		}
		sent <- fmt.Sprintf("%d-%x", size<<20, hash.Sum(nil))
		_ = w.Close()
	}()
	received, err := uploaders[protocol](context.Background(), url, body)
	if err == nil {
		say(received)
		say(<-sent)
	}
	return err
}

// uploaders call "checksum" with each protocol. They send nothing until the function reads.
var uploaders = map[string]func(ctx context.Context, url string, body io.Reader) (string, error){
	"binary": func(ctx context.Context, url string, body io.Reader) (string, error) {
		client := mpreg.NewClient(url, mpreg.WithLogger(testkit.Quiet), mpreg.WaitForRoute())
		defer client.Close()
		return mpreg.Call[string](ctx, client, "checksum", mpreg.Input(body))
	},
	"HTTP": func(ctx context.Context, url string, body io.Reader) (string, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, "http"+strings.TrimPrefix(url, "ws")+"/call/checksum?wait", body)
		if err != nil {
			return "", err
		}
		request.Header.Set("Expect", "100-continue")
		client := http.Client{Transport: &http.Transport{ExpectContinueTimeout: time.Hour}}
		response, err := client.Do(request)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if err == nil && response.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", response.Status, text)
		}
		return strings.Trim(string(text), "\"\n"), err
	},
}
