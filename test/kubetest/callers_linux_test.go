package kubetest_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// These match the scripts in testdata.
const (
	callInterval = 50 * time.Millisecond
	callTimeout  = 10 * time.Second
)

// tally counts the outcomes of calls.
type tally struct {
	mu            sync.Mutex
	calls, failed int
	examples      []string // the first failures
}

// add counts a call, which has succeeded if failure is empty.
func (c *tally) add(failure string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls++
	if failure != "" {
		if c.failed++; c.failed <= 5 {
			c.examples = append(c.examples, time.Now().Format(time.TimeOnly+".000 ")+failure)
		}
	}
}

func (c *tally) addError(err error) {
	if err != nil {
		c.add(err.Error())
	} else {
		c.add("")
	}
}

func (c *tally) counts() (calls, failed int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls, c.failed
}

// check logs the counts, and fails the test if there was a failure or no call. Calls must have ended.
func (c *tally) check(t *testing.T, what string) {
	t.Helper()
	if c.failed > 0 || c.calls == 0 {
		t.Errorf("%s: %d of %d failed, first:\n%s", what, c.failed, c.calls, strings.Join(c.examples, "\n"))
	} else {
		t.Logf("%s: 0 of %d failed", what, c.calls)
	}
}

// callers call functions continuously from Go, Python and JavaScript, with the settings in the environment.
// They neither retry nor wait for a provider.
type callers struct {
	tallies map[string]*tally // by language and function
	stops   []func()
}

// startCallers calls each function with its argument.
func startCallers(t *testing.T, arguments map[string]any) *callers {
	t.Helper()
	c := &callers{tallies: map[string]*tally{}}
	for function := range arguments {
		for _, language := range []string{"Go", "Python", "JavaScript"} {
			c.tallies[language+" "+function] = new(tally)
		}
	}
	client := newClient(t)
	for function, argument := range arguments {
		c.stops = append(c.stops, repeat(t, callInterval, func() {
			_, err := client.Call(t.Context(), function, argument)
			c.tallies["Go "+function].addError(err)
		}))
	}
	c.startScript(t, "Python", testkit.Python(t), arguments)
	c.startScript(t, "JavaScript", testkit.NodeJS(t), arguments)
	return c
}

func newClient(t *testing.T) *mpreg.Client {
	t.Helper()
	client, err := mpreg.ClientFromEnv(mpreg.Timeout(callTimeout))
	testkit.Must(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

// startScript runs a caller that prints a line for each call, with the function and any error, until its input ends.
func (c *callers) startScript(t *testing.T, language string, interpreter testkit.Interpreter, arguments map[string]any) {
	t.Helper()
	encoded, err := json.Marshal(arguments)
	testkit.Must(t, err)
	cmd := interpreter.Command(t.Context(), testkit.Root("test", "kubetest", "testdata", "caller"+interpreter.Extension), string(encoded))
	cmd.Stderr = t.Output()
	input, inputErr := cmd.StdinPipe()
	lines, linesErr := cmd.StdoutPipe()
	testkit.Must(t, errors.Join(inputErr, linesErr, cmd.Start()))
	var reading sync.WaitGroup
	reading.Go(func() {
		for scanner := bufio.NewScanner(lines); scanner.Scan(); {
			function, failure, _ := strings.Cut(scanner.Text(), " ")
			c.tallies[language+" "+function].add(failure)
		}
		if err := cmd.Wait(); err != nil && t.Context().Err() == nil {
			t.Errorf("the caller in %s: %v", language, err)
		}
	})
	stop := func() {
		input.Close()
		reading.Wait()
	}
	t.Cleanup(stop)
	c.stops = append(c.stops, stop)
}

// awaitCalls waits until each caller has called each function n more times.
func (c *callers) awaitCalls(t *testing.T, n int) {
	t.Helper()
	before := map[string]int{}
	for name, tally := range c.tallies {
		before[name], _ = tally.counts()
	}
	await(t, "calls", func() error {
		for name, tally := range c.tallies {
			if calls, _ := tally.counts(); calls < before[name]+n {
				return fmt.Errorf("%s: %d of %d calls", name, calls-before[name], n)
			}
		}
		return nil
	})
}

// stopAndCheck lets the running calls finish, and fails the test if any call has failed.
func (c *callers) stopAndCheck(t *testing.T) {
	t.Helper()
	for _, stop := range c.stops {
		stop()
	}
	for _, name := range slices.Sorted(maps.Keys(c.tallies)) {
		c.tallies[name].check(t, "calls from "+name)
	}
}
