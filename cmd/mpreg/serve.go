package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/page"
)

// serveCommand's flags are pointers if the environment has a variable for them:
// a flag that was not given must not override the variable.
type serveCommand struct {
	Host        *string  `placeholder:"HOST" help:"Address to listen on; 127.0.0.1 unless MPREG_HOST says otherwise."`
	Port        *port    `placeholder:"PORT" help:"Port to listen on; 0 picks a free one. [${port}, $$MPREG_PORT]"`
	Name        *string  `placeholder:"NAME" help:"The node's name in logs, errors and listings. [$$MPREG_NAME]"`
	ClusterID   *string  `placeholder:"ID" help:"The cluster that the node belongs to. [$$MPREG_CLUSTER_ID]"`
	Resources   []string `placeholder:"LOC" help:"Locs that every function of this node offers, separated by commas. [$$MPREG_RESOURCES]"`
	Peers       []string `placeholder:"URL" help:"URLs of other nodes of the cluster, separated by commas; one suffices. dns+ws://name:port is every address of a name. [$$MPREG_PEERS]"`
	Advertise   []string `xor:"reach" placeholder:"URL" help:"URLs by which others reach this node, the best first, separated by commas, instead of the one that it listens on. [$$MPREG_ADVERTISED_URLS]"`
	Unreachable *bool    `xor:"reach" help:"Other nodes can't reach this node, for example behind NAT; they call it over the links that it opens. [$$MPREG_UNREACHABLE]"`
	TLSCert     *string  `placeholder:"FILE" help:"Certificate of the node, in PEM form. The node then listens at wss://. [$$MPREG_TLS_CERT]"`
	TLSKey      *string  `placeholder:"FILE" help:"Private key of the certificate. [$$MPREG_TLS_KEY]"`
	TLSCA       *string  `name:"tls-ca" placeholder:"FILE" help:"The CAs that the node trusts when it dials other nodes, instead of the system's. [$$MPREG_TLS_CA]"`
	TLSClientCA *string  `placeholder:"FILE" help:"Ask callers and nodes for a certificate of these CAs. [$$MPREG_TLS_CLIENT_CA]"`
	TokenFile   *string  `placeholder:"FILE" help:"File with the token that the node shows to other nodes, and asks of callers and nodes. [$$MPREG_TOKEN_FILE]"`
	Access      string   `env:"MPREG_ACCESS" placeholder:"FILE" help:"File that says which callers may do what. [$$${env}]"`
	Pprof       bool     `help:"Offer profiles of the process at /debug/pprof/, to callers that may call functions."`
	OpenMetrics bool     `help:"Show /metrics to every program that reaches the node, not only to those that may call functions."`
	LogFormat   string   `aliases:"log" enum:"text,json" default:"text" placeholder:"FORMAT" help:"How log lines are written: text or json. [${default}]"`
	LogLevel    level    `default:"info" placeholder:"LEVEL" help:"The least level that is logged: debug, info, warn or error. PUT /log/level changes it while the node runs. [${default}]"`
	format
}

// Help shows what the flags don't.
func (*serveCommand) Help() string {
	return `The node offers the functions that every node has, such as echo. Workers in other languages can connect to it and offer more. To offer functions in Go, write a program that imports the library.

Flags override the environment. A file .env in the current directory counts as part of the environment.

  mpreg serve
  mpreg serve --port 6748 --name second --peers ws://127.0.0.1:6747`
}

// Run serves until ctx ends and the drain is over.
func (c *serveCommand) Run(ctx context.Context, std stdio) error {
	cfg, err := c.config()
	if err != nil {
		return usageError{err}
	}
	logged := new(slog.LevelVar)
	logged.Set(slog.Level(c.LogLevel))
	log := c.logger(std.err, logged)
	options := []mpreg.ServerOption{mpreg.WithLogger(log)}
	if c.Pprof {
		options = append(options, mpreg.WithInterceptors(mpreg.LabelProfiles))
	}
	if c.Access != "" {
		file, err := access.Open(c.Access)
		if err != nil {
			return usageError{err}
		}
		options = append(options, file.Options(log)...)
	}
	server, err := mpreg.NewServer(cfg, options...)
	if err != nil {
		return usageError{errors.New(c.flagNames().Replace(err.Error()))}
	}
	if cfg.TokenFile == "" && c.Access == "" && inEnvironment("MPREG_TOKEN") != "" {
		log.Warn("MPREG_TOKEN is for commands that call a node, and this node asks for no token: give it --token-file, or MPREG_TOKEN_FILE")
	}
	if err := c.addMetrics(server); err != nil {
		return err
	}
	c.addPages(server, logged)
	page.Add(server)
	// Otherwise the first log line after the reader of the log has gone would
	// kill the node in the middle of its calls: Ctrl-C ends all commands of a
	// pipeline.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		defer stop() // a node that could not start never becomes ready
		ended <- server.Serve(ctx)
	}()
	if server.Ready(ctx) == nil {
		node := map[string]string{"url": server.URL(), "node": server.Name(), "node_id": server.ID()}
		if err := c.print(std.out, node, server.URL()); err != nil {
			// The program that started the node waits for this line, and will
			// not get it.
			stop()
			return errors.Join(fmt.Errorf("printing the node's URL: %w", err), <-ended)
		}
	}
	return <-ended
}

// config returns the configuration of the environment, overridden by the flags
// that were given.
func (c *serveCommand) config() (mpreg.Config, error) {
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return mpreg.Config{}, err
	}
	override(&cfg.Host, c.Host)
	override(&cfg.Port, (*int)(c.Port))
	override(&cfg.Name, c.Name)
	override(&cfg.ClusterID, c.ClusterID)
	overrideList(&cfg.Resources, c.Resources)
	overrideList(&cfg.Peers, c.Peers)
	override(&cfg.Unreachable, c.Unreachable)
	overrideList(&cfg.AdvertisedURLs, c.Advertise)
	override(&cfg.TLSCert, c.TLSCert)
	override(&cfg.TLSKey, c.TLSKey)
	override(&cfg.TLSCA, c.TLSCA)
	override(&cfg.TLSClientCA, c.TLSClientCA)
	override(&cfg.TokenFile, c.TokenFile)
	return cfg, nil
}

// port is read like the variable MPREG_PORT: as a decimal number, also if it begins
// with a zero.
type port int

// UnmarshalText reads a port.
func (p *port) UnmarshalText(text []byte) error {
	digits := strings.TrimSpace(string(text))
	n, err := strconv.Atoi(digits)
	if err != nil {
		var other int64
		if other, err = strconv.ParseInt(digits, 0, 32); err != nil { // hexadecimal, for example
			return fmt.Errorf("%q is no port: it looks like %d", text, mpreg.DefaultPort)
		}
		n = int(other)
	}
	*p = port(n)
	return nil
}

// level is a level of the log.
type level slog.Level

// UnmarshalText reads a level by its name.
func (l *level) UnmarshalText(text []byte) error {
	if strings.EqualFold(string(text), "warning") {
		text = text[:len("warn")]
	}
	if err := (*slog.Level)(l).UnmarshalText(text); err != nil {
		return fmt.Errorf("%q is no level: want debug, info, warn or error", text)
	}
	return nil
}

// overrideList is override for a list, in which spaces around an entry and a last comma
// mean nothing, as in a variable.
func overrideList(value *[]string, flag []string) {
	if flag == nil {
		return
	}
	list := make([]string, len(flag))
	for i, entry := range flag {
		list[i] = strings.TrimSpace(entry)
	}
	if last := len(list) - 1; last >= 0 && list[last] == "" {
		list = list[:last]
	}
	*value = list
}

// flagNames replaces the names of configuration fields in a message by the
// flags that were given: the user looks for the flag that they typed.
func (c *serveCommand) flagNames() *strings.Replacer {
	var pairs []string
	name := func(given bool, flag, field, variable string) {
		if given {
			pairs = append(pairs, "Config."+field, flag, ", in the environment "+variable, "")
		}
	}
	name(c.Host != nil, "--host", "Host", "MPREG_HOST")
	name(c.Port != nil, "--port", "Port", "MPREG_PORT")
	name(c.Name != nil, "--name", "Name", "MPREG_NAME")
	name(c.ClusterID != nil, "--cluster-id", "ClusterID", "MPREG_CLUSTER_ID")
	name(c.Resources != nil, "--resources", "Resources", "MPREG_RESOURCES")
	name(c.Peers != nil, "--peers", "Peers", "MPREG_PEERS")
	name(c.Advertise != nil, "--advertise", "AdvertisedURLs", "MPREG_ADVERTISED_URLS")
	name(c.Unreachable != nil, "--unreachable", "Unreachable", "MPREG_UNREACHABLE")
	name(c.TLSCert != nil, "--tls-cert", "TLSCert", "MPREG_TLS_CERT")
	name(c.TLSKey != nil, "--tls-key", "TLSKey", "MPREG_TLS_KEY")
	name(c.TLSCA != nil, "--tls-ca", "TLSCA", "MPREG_TLS_CA")
	name(c.TLSClientCA != nil, "--tls-client-ca", "TLSClientCA", "MPREG_TLS_CLIENT_CA")
	name(c.TokenFile != nil, "--token-file", "TokenFile", "MPREG_TOKEN_FILE")
	return strings.NewReplacer(pairs...)
}

func override[T any](value, flag *T) {
	if flag != nil {
		*value = *flag
	}
}

func (c *serveCommand) logger(w io.Writer, least slog.Leveler) *slog.Logger {
	options := &slog.HandlerOptions{Level: least}
	if c.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
