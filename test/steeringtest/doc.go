// Package steeringtest tests which node a client uses, and that calls stay in their zone.
package steeringtest
