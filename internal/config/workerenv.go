package config

import (
	"cmp"
	"os"
	"runtime"
	"slices"
	"strings"
)

// WorkerEnv returns the environment of a supervised worker: env plus what it needs to connect. A nil
// env stands for that of this process, without the node's settings and secrets. If a variable appears
// twice, the last value counts.
func WorkerEnv(env []string, url, token, clusterID string) []string {
	if env == nil {
		env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, envPrefix) })
	}
	return slices.Concat(
		[]string{"PYTHONUNBUFFERED=1"}, // otherwise Python holds back 8 KiB of output to a pipe
		env,
		bypassProxy(env),
		[]string{envPrefix + "URL=" + url, envPrefix + "TOKEN=" + token, envPrefix + "CLUSTER_ID=" + clusterID, variableSupervised + "=1"},
	)
}

// bypassProxy returns the variables that add the loopback address to the hosts that env exempts from
// its proxies. Programs disagree on which spelling wins, so both are set.
func bypassProxy(env []string) []string {
	lower, upper := valueIn(env, "no_proxy"), valueIn(env, "NO_PROXY")
	hasProxy := slices.ContainsFunc(env, func(v string) bool {
		name, value, _ := strings.Cut(strings.ToLower(v), "=")
		return strings.HasSuffix(name, "_proxy") && name != "no_proxy" && value != ""
	})
	if !hasProxy {
		return nil // on macOS and Windows, no_proxy alone makes Python ignore the system's proxies
	}
	return []string{"no_proxy=" + withLoopback(cmp.Or(lower, upper)), "NO_PROXY=" + withLoopback(cmp.Or(upper, lower))}
}

func withLoopback(hosts string) string {
	switch strings.TrimSpace(hosts) {
	case "":
		return "127.0.0.1"
	case "*": // matches all hosts only if it stands alone
		return "*"
	}
	return hosts + ",127.0.0.1"
}

// valueIn returns the value of a variable in env, or "".
func valueIn(env []string, name string) string {
	for _, v := range slices.Backward(env) {
		if key, value, _ := strings.Cut(v, "="); key == name || runtime.GOOS == "windows" && strings.EqualFold(key, name) {
			return value
		}
	}
	return ""
}
