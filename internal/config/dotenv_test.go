package config

import (
	"encoding/hex"
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

// dotenv/testdata/README.md describes the vectors.
func TestDotenvVectors(t *testing.T) {
	data, err := os.ReadFile("dotenv/testdata/vectors.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors []struct {
		Text    string            `json:"text"`
		Hex     string            `json:"hex"`
		Values  map[string]string `json:"values"`
		Errors  []string          `json:"errors"`
		Literal []string          `json:"literal"`

		Unreadable string `json:"unreadable"`
	}
	if err := json.Unmarshal(data, &vectors); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	t.Setenv("SET", "of the environment")
	for _, v := range vectors {
		file, err := hex.DecodeString(v.Hex)
		if err != nil {
			t.Fatal(err)
		}
		file = append(file, v.Text...)
		if err := os.WriteFile(dotEnv, file, 0o600); err != nil {
			t.Fatal(err)
		}
		env, err := readEnvironment()
		if err != nil {
			t.Fatalf("%q: %v", file, err)
		}
		if v.Unreadable != "" {
			_, nodeErr := FromEnv()
			_, _, clientErr := ClientFromEnv()
			for _, err := range []error{nodeErr, clientErr} {
				if err == nil || !strings.Contains(err.Error(), v.Unreadable) {
					t.Errorf("%q: got %v, want %s", file, err, v.Unreadable)
				}
			}
			continue
		}
		decoded := cmp.Transformer("decoded", func(s string) string { return strings.ToValidUTF8(s, "\ufffd") })
		if diff := cmp.Diff(v.Values, env.file.Values, decoded); diff != "" {
			t.Errorf("%q (-want +got):\n%s", file, diff)
		}
		refused := slices.Concat(v.Errors, v.Literal)
		for _, name := range slices.AppendSeq(slices.Clone(refused), maps.Keys(v.Values)) {
			if _, _, err := LookupEnv(name); (err != nil) != (slices.Contains(refused, name) && name != "SET") {
				t.Errorf("%q: looking up %s: %v", file, name, err)
			}
		}
	}
}

// writeDotenv runs the rest of the test next to a .env file.
func writeDotenv(t *testing.T, text string) {
	t.Helper()
	t.Chdir(t.TempDir())
	testkit.Must(t, os.WriteFile(dotEnv, []byte(text), 0o600))
	t.Cleanup(func() { envWarnings.Store(nil) }) // or the node of a later test would log them
}

func TestSecuritySettingInDoubtStopsTheNode(t *testing.T) {
	names := []string{"MPREG_ACCESS", "MPREG_TOKEN", "MPREG_CLUSTER_ID", "MPREG_PEERS", "MPREG_ADVERTISED_URLS", "MPREG_ALLOWED_ORIGINS"}
	for _, name := range configVariables() { // a new one must not be forgotten
		if regexp.MustCompile(`TLS|TOKEN|SECUR`).MatchString(name) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		for text, stops := range map[string]bool{
			"@=${NO}\n": true, "@=$no\n": true, "A=$NO\nB=$A\n@=$B\n": true, "A=${NO:?}\n@=$A\n": true, "@=${NO:-$NONE}\n": true,
			"@\n": true, "@ a": true, "@\ta\n": true, "setenv @ a": true, "setenv @=a\n": true, "@='a\n": true, "$env:@ = 'a'\n": true,
			"@=${NO:-}\n": false, "A=${NO-}\n@=$A\n": false, "@=$NO\n@=\n": false, "@=\nexport @\n": false, "# @=$NO\n": false, "A=$NO\n": false,
		} {
			text = strings.ReplaceAll(text, "@", name)
			writeDotenv(t, text)
			if _, err := FromEnv(); (err != nil) != stops || stops && !strings.Contains(err.Error(), name+": line ") {
				t.Errorf("%q: got %v, want an error: %v", text, err, stops)
			}
		}
	}
}

func TestOtherSettingsMayReferToUnsetVariables(t *testing.T) {
	writeDotenv(t, "MPREG_NAME=a$NO\nMPREG_PORT=$NO\nMPREG_RESOURCES=gpu,$NO\nMPREG_HOST\nMPREG_URL=$NO\nMPREG_TOKEN_FILE=$NO\n")
	t.Setenv("MPREG_TOKEN_FILE", "token") // so its line does not count
	got, err := FromEnv()
	testkit.Must(t, err)
	if diff := cmp.Diff(Config{Name: "a", Port: DefaultPort, Resources: []string{"gpu"}, TokenFile: "token"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestEnvironmentOverridesReferences(t *testing.T) {
	writeDotenv(t, `STAGE=dev
SEED_SERVICE_HOST=localhost
SEED_PORT=7001
MPREG_CLUSTER_ID=shop-${STAGE}
MPREG_PEERS=ws://${SEED_SERVICE_HOST}:${SEED_PORT}
`)
	t.Setenv("STAGE", "prod")
	t.Setenv("SEED_SERVICE_HOST", "10.96.12.7")
	t.Setenv("SEED_PORT", "tcp://10.96.12.7:7001") // from Kubernetes, and not a port
	got, err := FromEnv()
	testkit.Must(t, err)
	if diff := cmp.Diff(Config{ClusterID: "shop-prod", Port: DefaultPort, Peers: []string{"ws://10.96.12.7:7001"}}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
