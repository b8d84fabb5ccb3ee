package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// section is a part of the benchmark that has its own tables.
type section struct {
	name       string
	rows       []string
	contenders []contender // each runs in its own processes
	partly     bool        // only some rows were selected
	stretch    int         // if positive, one of its rounds replaces this many normal ones

	// requires returns why the section cannot run on this machine. It may be nil.
	requires func() error

	// run measures the given rows of the section.
	run func(ctx context.Context, s settings, rows []string) ([]table, error)
}

// echoBytes is the default size of the data in an echoed message.
const echoBytes = 100

// settings holds the parameters of a run.
type settings struct {
	rounds int           // medians are taken over this many rounds
	span   time.Duration // duration of one measurement
	echo   int           // bytes of data in an echoed message
	bulk   int           // bytes of the transfer during which small calls are made
	large  int           // bytes of a transfer that is measured on its own

	connections int // that a server holds while its idle memory is measured

	pattern  string // selects the rows to measure
	page     page   // also receives the tables
	profiles string // directory for profiles; empty for none

	otherBuild string // a build of this program that takes turns with this one; empty for none
}

// The numbers of normal rounds that one longer round replaces.
const (
	longRounds = 3
	linkRounds = 5 // on a slow or distant link, or with a slow function
)

func (s section) inLongRounds() section {
	s.stretch = longRounds
	return s
}

func (s section) inLinkRounds() section {
	s.stretch = linkRounds
	return s
}

// of returns the settings for a section.
func (s settings) of(one section) settings {
	if one.stretch > 0 {
		s.rounds = (s.rounds + one.stretch - 1) / one.stretch
		s.span *= time.Duration(one.stretch)
	}
	return s
}

// sections lists the sections in the order in which they run.
var sections = []section{
	exactSection, applicationSection, stubsSection, replicasSection, defaultsSection, productionSection,
	securedSection, graphSection, payloadSection, transportSection, uploadSection,
	streamsSection, lanSection, wanSection, congestionSection, idleSection,
	peersSection, echoSection, timeSection, largeSection, optionSection, overloadSection, rejectionSection, slowSection,
}

// unavailable returns why the section cannot run on this machine, or nil.
func (s section) unavailable() error {
	if s.requires == nil {
		return nil
	}
	return s.requires()
}

// find returns a contender of a section.
func find(name, contenderName string) (contender, bool) {
	for _, s := range sections {
		for _, c := range s.contenders {
			if s.name == name && c.name == contenderName {
				return c, true
			}
		}
	}
	return contender{}, false
}

// choose returns the sections with the rows whose "section/row" matches.
func choose(pattern string) ([]section, error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	var chosen []section
	var names []string
	for _, s := range sections {
		var rows []string
		for _, row := range s.rows {
			name := s.name + "/" + row
			names = append(names, name)
			if re.MatchString(name) {
				rows = append(rows, row)
			}
		}
		s.partly = len(rows) < len(s.rows)
		if s.rows = rows; len(rows) > 0 {
			chosen = append(chosen, s)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("-run: %q matches none of:\n  %s", pattern, strings.Join(names, "\n  "))
	}
	return chosen, nil
}
