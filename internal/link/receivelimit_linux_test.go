package link

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mpreg/mpreg/internal/testkit"
)

// A receiver is the accepted end of a connection whose buffer has grown, as after a fast upload.
type receiver struct {
	*net.TCPConn
	fd int
}

// newReceiver returns a receiver that has at least this many unread bytes.
func newReceiver(t *testing.T, unread int) receiver {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testkit.Must(t, err)
	defer l.Close()
	sender, err := net.Dial("tcp", l.Addr().String())
	testkit.Must(t, err)
	t.Cleanup(func() { sender.Close() })
	var r receiver
	r.TCPConn, err = l.AcceptTCP()
	testkit.Must(t, err)
	t.Cleanup(func() { r.Close() })
	testkit.Must(t, bareSocket(r.TCPConn).Control(func(fd uintptr) { r.fd = int(fd) }))
	if err := unix.SetsockoptInt(r.fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK, 0); err != nil {
		t.Skip("the kernel cannot undo a limit:", err)
	}
	for _, mark := range []int{1 << 20, 1} { // enlarges the buffer, and keeps autotuning on
		testkit.Must(t, unix.SetsockoptInt(r.fd, unix.SOL_SOCKET, unix.SO_RCVLOWAT, mark))
	}
	if r.option(t, unix.SO_RCVBUF) < 1<<20 {
		t.Skip("net.ipv4.tcp_rmem keeps the buffer small")
	}
	testkit.Must(t, sender.SetWriteDeadline(time.Now().Add(time.Minute)))
	_, err = sender.Write(make([]byte, unread))
	testkit.Must(t, err)
	testkit.Eventually(t, "the data arrives", func() bool {
		n, _ := unix.IoctlGetUint32(r.fd, unix.SIOCINQ)
		return int(n) >= unread
	})
	return r
}

func (r receiver) option(t *testing.T, name int) int {
	t.Helper()
	value, err := unix.GetsockoptInt(r.fd, unix.SOL_SOCKET, name)
	testkit.Must(t, err)
	return value
}

func linkOn(c net.Conn, sendBuffer int) *Link {
	return &Link{endpoint: endpoint{cfg: Config{SendBuffer: sendBuffer}, conn: &conn{raw: c}}}
}

func TestReceiveLimitLastsWhileItIsRenewed(t *testing.T) {
	r := newReceiver(t, 2*limitedReceiveBuffer)
	testkit.Must(t, r.SetWriteBuffer(64<<10))
	synctest.Test(t, func(t *testing.T) {
		var limiter ReceiveLimiter
		l := linkOn(tls.Server(r.TCPConn, nil), 0)
		for range 2 {
			size, locks := r.option(t, unix.SO_RCVBUF), r.option(t, unix.SO_BUF_LOCK)
			for i := range 3 {
				limiter.Watch(l, 0)
				testkit.Pass(receiveLimitPeriod - time.Millisecond)
				if got := r.option(t, unix.SO_RCVBUF); got > 2*limitedReceiveBuffer {
					t.Errorf("after %d renewals: the buffer has %d bytes, want at most %d", i, got, 2*limitedReceiveBuffer)
				}
			}
			testkit.Must(t, unix.SetsockoptInt(r.fd, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, limitedReceiveBuffer)) // as newer kernels may
			testkit.Pass(time.Millisecond)
			synctest.Wait()
			if window, _ := unix.GetsockoptInt(r.fd, unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP); window < size {
				t.Errorf("afterwards: the window is limited to %d bytes, want %d", window, size)
			}
			gotSize, gotLocks, mark := r.option(t, unix.SO_RCVBUF), r.option(t, unix.SO_BUF_LOCK), r.option(t, unix.SO_RCVLOWAT)
			if gotSize < size&^1 || gotLocks != locks || mark != 1 {
				t.Errorf("afterwards: got %d bytes, locks %b and a low-water mark of %d, want %d, %b and 1", gotSize, gotLocks, mark, size, locks)
			}
		}
	})
}

func TestReceiveLimitBeginsWhenTheTotalIsTooHigh(t *testing.T) {
	const each = 2 * limitedReceiveBuffer
	receivers := []receiver{newReceiver(t, each), newReceiver(t, each), newReceiver(t, each)}
	synctest.Test(t, func(t *testing.T) {
		var limiter ReceiveLimiter
		var links []*Link
		for _, r := range receivers {
			links = append(links, linkOn(r.TCPConn, 0))
		}
		try := func(i int, want bool) {
			t.Helper()
			limiter.Watch(links[i], 2*each)
			if got := receivers[i].option(t, unix.SO_BUF_LOCK)&receiveBufferLock != 0; got != want {
				t.Errorf("socket %d, with a total of %d: limited = %v, want %v", i, limiter.unread, got, want)
			}
		}
		try(0, false)
		try(0, false) // a socket counts once
		try(1, false)
		try(2, true)
		try(0, true)
		size := receivers[1].option(t, unix.SO_RCVBUF)
		testkit.Pass(receiveLimitPeriod)
		synctest.Wait()
		if got := receivers[1].option(t, unix.SO_RCVBUF); got != size {
			t.Errorf("a buffer that was never limited has changed from %d to %d bytes", size, got)
		}
		try(2, false) // the other sockets no longer count
		try(1, false)
		_, err := io.CopyN(io.Discard, receivers[1], each)
		testkit.Must(t, err)
		try(0, false) // nor do bytes that have been read
	})
}

// No test can lower net.core.rmem_max, so this one asks for more than that allows.
func TestRestoredBufferExceedsTheMaximumOfItsOption(t *testing.T) {
	r := newReceiver(t, 0)
	testkit.Must(t, r.SetReadBuffer(1<<29))
	capped := r.option(t, unix.SO_RCVBUF)
	var least, initial, most int
	setting, err := os.ReadFile("/proc/sys/net/ipv4/tcp_rmem")
	testkit.Must(t, err)
	if _, _ = fmt.Sscan(string(setting), &least, &initial, &most); most/2 <= capped {
		t.Skip("autotuning gives little more than SO_RCVBUF")
	}
	restoreReceiveBuffer(uintptr(r.fd), most/2)
	if size, mark := r.option(t, unix.SO_RCVBUF), r.option(t, unix.SO_RCVLOWAT); size < most/2 || mark != 1 {
		t.Errorf("got %d bytes and a low-water mark of %d, want %d and 1", size, mark, most/2)
	}
}

func TestReceiveLimitLeavesOtherBuffersAlone(t *testing.T) {
	for name, test := range map[string]struct{ unread, sendBuffer, fixed int }{
		"the link keeps up":   {unread: limitedReceiveBuffer},
		"left to the system":  {unread: 2 * limitedReceiveBuffer, sendBuffer: -1},
		"a size from the app": {unread: 2 * limitedReceiveBuffer, fixed: 100 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReceiver(t, test.unread)
			if test.fixed > 0 {
				testkit.Must(t, r.SetReadBuffer(test.fixed))
			}
			state := func() [2]int { return [2]int{r.option(t, unix.SO_RCVBUF), r.option(t, unix.SO_BUF_LOCK)} }
			synctest.Test(t, func(t *testing.T) {
				want := state()
				new(ReceiveLimiter).Watch(linkOn(r.TCPConn, test.sendBuffer), 0)
				during := state()
				testkit.Pass(receiveLimitPeriod)
				synctest.Wait()
				if after := state(); during != want || after != want {
					t.Errorf("got the size and locks %v, and then %v, want %v", during, after, want)
				}
			})
		})
	}
}

func TestReceiveLimitEndsAfterItsSocketHasClosed(t *testing.T) {
	r := newReceiver(t, 2*limitedReceiveBuffer)
	synctest.Test(t, func(t *testing.T) {
		var limiter ReceiveLimiter
		l := linkOn(r.TCPConn, 0)
		limiter.Watch(l, 0)
		r.Close()
		testkit.Pass(receiveLimitPeriod)
		synctest.Wait()
		if len(limiter.sockets) != 0 || limiter.unread != 0 {
			t.Error("a closed socket is still watched, or still counts")
		}
	})
}
