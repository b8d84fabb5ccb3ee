package main

import (
	"time"

	"github.com/mpreg/mpreg/test/compare/simnet"
)

var (
	siteLink   = link{from: on(theGateway), to: on(allProviders)}
	returnLink = link{from: on(allProviders), to: on(theGateway), oneWay: true}
	spareLink  = link{from: on(theSpare), to: on(allNodes)}
	clientLink = link{from: theCallers, to: on(allNodes)}

	farRelay       = spareLink.change(func(p *simnet.Path) { p.Latency = 75 * ms })
	narrowRelay    = spareLink.change(func(p *simnet.Path) { p.Rate = 20 * kib })
	slowClientLink = clientLink.change(func(p *simnet.Path) { p.Latency, p.Jitter, p.Rate = 20*ms, 10*ms, 100*kib })

	oneWorkload = []string{"small-calls"}
)

// Each incident runs with each workload that has a pace. A name has no spaces.
//
// A timer shows only in an incident that outlasts it, and a remedy that fires too soon only in one that does not. So most
// kinds of fault have a short and a long form.
var incidents = map[string]incident{
	// Providers
	"one-provider-restarts-70s":  {strike: steps(kill(oneProvider), lasts(70*sec), start(oneProvider))},
	"one-provider-crashes-4x":    {strike: repeat(4, 5*sec, steps(kill(oneProvider), lasts(sec), start(oneProvider)))},
	"all-providers-restart-2s":   {strike: steps(kill(allProviders), lasts(2*sec), start(allProviders))},
	"all-providers-restart-20s":  {strike: steps(kill(allProviders), lasts(20*sec), start(allProviders))},
	"all-providers-drain":        {strike: steps(drain(allProviders), lasts(2*sec), start(allProviders))},
	"one-call-crashes-its-nodes": {only: []string{"many-replicas", "idempotent-calls"}, strike: poisonCall(10 * sec)},
	"cold-start":                 {only: []string{"service-calls", "patient-calls"}, strike: steps(kill(allNodes), start(theGateway), start(allProviders), start(theSpare))},
	"rollout":                    {strike: rollOut},
	"one-provider-freezes-5s":    {strike: freeze(oneProvider, 5*sec)},
	"all-providers-freeze-40s":   {strike: freeze(allProviders, 40*sec)},
	"one-never-answers":          {prepare: setFault(oneProvider, neverAnswer), strike: steps(lasts(2*time.Minute), clearFault(oneProvider))},
	"one-stops-answering-20s":    {strike: faultFor(20*sec, oneProvider, neverAnswer)},
	"one-is-slow-40s":            {strike: faultFor(40*sec, oneProvider, slowDown)},

	// The callers' node
	"gateway-restarts-2s":  {strike: steps(kill(theGateway), lasts(2*sec), start(theGateway))},
	"gateway-restarts-20s": {strike: steps(kill(theGateway), lasts(20*sec), start(theGateway))},
	"gateway-crashes-4x":   {only: []string{"jobs", "idempotent-calls"}, strike: repeat(4, 5*sec, steps(kill(theGateway), start(theGateway)))},
	"gateway-freezes-7s":   {strike: freeze(theGateway, 7*sec)},
	"gateway-freezes-40s":  {strike: freeze(theGateway, 40*sec)},

	// The network between nodes
	"site-outage-1s":                   {strike: siteLink.outage(sec)},
	"site-outage-12s":                  {strike: siteLink.outage(12 * sec)},
	"two-site-outages-4s-far-relay":    {prepare: farRelay, strike: repeat(2, 16*sec, siteLink.outage(4*sec))},
	"two-site-outages-8s-narrow-relay": {prepare: narrowRelay, strike: repeat(2, 16*sec, siteLink.outage(8*sec))},
	"one-way-site-outage-40s":          {strike: returnLink.outage(40 * sec)},
	"site-connections-stick":           {strike: repeat(2, 15*sec, steps(siteLink.stick, lasts(5*sec)))},
	"site-connections-reset":           {strike: siteLink.reset},
	"hang-behind-proxy-40s":            {prepare: behindProxy(oneProvider), strike: hangBehindProxy(oneProvider, 40*sec)},

	// The callers' network
	"two-client-outages-2s":      {strike: repeat(2, 8*sec, clientLink.outage(2*sec))},
	"client-outage-5s-slow-link": {prepare: slowClientLink, strike: clientLink.outage(5 * sec)},
	"client-outage-12s":          {strike: clientLink.outage(12 * sec)},
	"client-connections-stick":   {strike: steps(clientLink.stick, lasts(5*sec))},

	// Load and errors
	"nodes-overloaded":    {prepare: limitNodes(50), strike: overload(workload{send: keyedCall, calls: 400, clients: 2, every: 20 * ms, task: task{Delay: 2 * sec}})},
	"function-overloaded": {prepare: limitFunction(25), strike: overload(workload{send: keyedCall, calls: 400, clients: 2, every: 20 * ms, task: task{Delay: 5 * sec}})},
	"burst-of-calls":      {only: oneWorkload, strike: overload(workload{send: call, calls: 5000, clients: 1, task: task{Delay: 2 * sec}})},
	"burst-of-streams":    {only: oneWorkload, strike: overload(workload{send: stream, calls: 5000, clients: 1, task: task{Delay: 2 * sec, Size: 8, Items: 1}})},
	"mistakes":            {only: oneWorkload, strike: overload(workload{send: makeMistake, calls: len(mistakes), clients: 1, every: sec})},
	"all-fail-each-way":   {prepare: registerError, strike: faultFor(40*sec, allProviders, failEachWay)},

	// Dependencies
	"clients-lose-token-provider-8s":  {prepare: requireTokens, strike: loseTokenProvider(forClients, 8*sec)},
	"nodes-lose-token-provider-8s":    {prepare: requireTokens, strike: loseTokenProvider(forNodes, 8*sec)},
	"clients-lose-token-provider-25s": {prepare: requireTokens, strike: loseTokenProvider(forClients, 25*sec)},
	"database-down-5s":                {strike: faultFor(5*sec, allProviders, loseDatabase)},
	"one-loses-database-100s":         {strike: faultFor(100*sec, oneProvider, loseDatabase)},
	"database-pauses-8s":              {strike: pauseDatabase(8 * sec)},
}
