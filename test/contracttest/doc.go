// Package contracttest checks the verdicts of mpregtest.CheckContract against calls between an old and a new program.
package contracttest
