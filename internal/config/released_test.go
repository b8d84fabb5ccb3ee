package config

import (
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/sethvargo/go-envconfig"
)

// released lists the environment variables of a node. Each row has the field's default, and one accepted text with its value.
// Add a row for a new variable. A changed default needs a step in docs/UPGRADING.md.
var released = []struct {
	variable, field string
	byDefault       any
	text            string
	value           any
}{
	{"MPREG_HOST", "Host", "127.0.0.1", "::1", "::1"},
	{"MPREG_PORT", "Port", 6747, "0", 0},
	{"MPREG_NAME", "Name", "", "node 1", "node 1"},
	{"MPREG_CLUSTER_ID", "ClusterID", "default-cluster", "my cluster", "my cluster"},
	{"MPREG_RESOURCES", "Resources", []string(nil), "gpu,dataset v2", []string{"gpu", "dataset v2"}},
	{
		"MPREG_PEERS", "Peers", []string(nil), "ws://a:1,wss://b/x,dns+ws://c:1,dns+wss://d:1",
		[]string{"ws://a:1", "wss://b/x", "dns+ws://c:1", "dns+wss://d:1"},
	},
	{"MPREG_ADVERTISED_URLS", "AdvertisedURLs", []string(nil), "ws://a:1,wss://b/x", []string{"ws://a:1", "wss://b/x"}},
	{"MPREG_UNREACHABLE", "Unreachable", false, "true", true},
	{"MPREG_ALLOWED_ORIGINS", "AllowedOrigins", []string(nil), "https://a.example:8443,*", []string{"https://a.example:8443", "*"}},
	{"MPREG_COMPRESSION", "Compression", false, "1", true},
	{"MPREG_MAX_MESSAGE_BYTES", "MaxMessageBytes", int64(64 << 20), "512", int64(512)},
	{"MPREG_MAX_QUEUE_BYTES", "MaxQueueBytes", 16 << 20, "1", 1},
	{"MPREG_MAX_LINKS", "MaxLinks", 16_384, "1", 1},
	{"MPREG_MAX_IN_FLIGHT", "MaxInFlight", 65_536, "1", 1},
	{"MPREG_MAX_IN_FLIGHT_PER_LINK", "MaxInFlightPerLink", 4_096, "1", 1},
	{"MPREG_MAX_IN_FLIGHT_BYTES", "MaxInFlightBytes", int64(1 << 30), "1", int64(1)},
	{"MPREG_KEEP_BYTES", "KeepBytes", int64(64 << 10), "1", int64(1)},
	{"MPREG_LEASE_MEMORY_BYTES", "LeaseMemoryBytes", int64(256 << 20), "1", int64(1)},
	{"MPREG_MAX_LEASE_BYTES", "MaxLeaseBytes", int64(4 << 30), "1", int64(1)},
	{"MPREG_MAX_PARALLEL", "MaxParallel", 256, "1", 1},
	{"MPREG_HANDSHAKE_TIMEOUT", "HandshakeTimeout", 10 * time.Second, "1m30s", 90 * time.Second},
	{"MPREG_SEND_BUFFER_BYTES", "SendBufferBytes", 0, "-1", -1}, // 0: internal/link chooses
	{"MPREG_WRITE_TIMEOUT", "WriteTimeout", 10 * time.Second, "1.5s", 1500 * time.Millisecond},
	{"MPREG_PING_INTERVAL", "PingInterval", 15 * time.Second, "-1s", -time.Second},
	{"MPREG_PING_TIMEOUT", "PingTimeout", 10 * time.Second, "250ms", 250 * time.Millisecond},
	{"MPREG_DRAIN_TIMEOUT", "DrainTimeout", 30 * time.Second, "2h", 2 * time.Hour},
	{"MPREG_TLS_CERT", "TLSCert", "", "node.pem", "node.pem"},
	{"MPREG_TLS_KEY", "TLSKey", "", "node-key.pem", "node-key.pem"},
	{"MPREG_TLS_CA", "TLSCA", "", "ca.pem", "ca.pem"},
	{"MPREG_TLS_CLIENT_CA", "TLSClientCA", "", "clients.pem", "clients.pem"},
	{"MPREG_TLS_SERVER_NAME", "TLSServerName", "", "nodes.internal", "nodes.internal"},
	{"MPREG_TOKEN_FILE", "TokenFile", "", "cluster.token", "cluster.token"},
	{"MPREG_LAME_DUCK", "LameDuck", time.Duration(0), "5s", 5 * time.Second},
	{"MPREG_STUCK_WORKER_TIMEOUT", "StuckWorkerTimeout", time.Duration(0), "3m", 3 * time.Minute},
	{"MPREG_PREFER", "Prefer", []string(nil), "zone-a,rack 1", []string{"zone-a", "rack 1"}},
	{"MPREG_STRICT_SECURITY", "StrictSecurity", false, "true", true},
	{"MPREG_MEMORY_LIMIT_BYTES", "MemoryLimitBytes", int64(0), "1048576", int64(1 << 20)}, // 0: the node finds its limit
}

// TestReleasedEnvironment checks that no variable changes its default or its meaning unnoticed.
func TestReleasedEnvironment(t *testing.T) {
	unset, err := configFrom(envconfig.MapLookuper(nil))
	if err != nil {
		t.Fatal(err)
	}
	unset = unset.withDefaults()
	variables := make(map[string]string)
	for _, r := range released {
		variables[r.variable] = r.text
	}
	set, err := configFrom(envconfig.MapLookuper(variables))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range released {
		if diff := cmp.Diff(r.byDefault, field(unset, r.field)); diff != "" {
			t.Errorf("%s, not set: a changed default needs a step in docs/UPGRADING.md (-released +today):\n%s", r.variable, diff)
		}
		if diff := cmp.Diff(r.value, field(set, r.field)); diff != "" {
			t.Errorf("%s=%s (-released +today):\n%s", r.variable, r.text, diff)
		}
	}
}

func field(c Config, name string) any { return reflect.ValueOf(c).FieldByName(name).Interface() }
