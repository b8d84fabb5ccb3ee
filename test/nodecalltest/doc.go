// Package nodecalltest tests Info.Sender and the key node_call of an access file, in clusters with mutual TLS.
//
// The tests share one scenario, in which only storefront may charge. The access file of billing says so, and no other
// node's file has a rule. However a call arrives, charge must run for storefront and never for reports.
package nodecalltest
