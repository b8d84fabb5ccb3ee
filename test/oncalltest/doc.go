// Package oncalltest scores the problem list and the alerts, on healthy traffic and on incidents, in fake time.
//
// Every 30 s it scrapes each node, and asks for the problem list as the web UI does. Afterwards promtool evaluates
// dashboards/alerts.yml on the scrapes. Problems of the kind "recent", and alerts of the severity "info", do not count.
//
//   - A healthy cluster fires no alert, is never critical, and lists a problem in at most 1% of the views.
//   - From its fourth minute, an incident is the only problem in 90% of the views, apart from its effects, and its severity
//     changes at most twice. One or two alert names fire, the first within 15 minutes. Ten minutes after the repair, the
//     list is empty.
//
// Run it with -v for the table, and with -oncall.seed for other traffic.
package oncalltest
