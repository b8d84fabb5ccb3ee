// Package waterfall shows when the commands of a request ran: on a terminal, or in a file for trace viewers.
package waterfall
