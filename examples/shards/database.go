package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	_ "modernc.org/sqlite"             // the driver "sqlite"
)

const schema = `CREATE TABLE IF NOT EXISTS counters (
	name    TEXT PRIMARY KEY,
	total   BIGINT NOT NULL,
	version BIGINT NOT NULL
)`

// A record is the state of a counter. Each write increments its version, which
// is 0 for a counter that does not exist yet.
type record struct {
	total   int64
	version int64
}

// A database stores the records for all processes.
type database struct{ *sql.DB }

// postgresKeyword matches a connection string such as "host=db user=app", but not
// a path such as "shard=1/counters.db".
var postgresKeyword = regexp.MustCompile(`(^|\s)(host|hostaddr|port|dbname|database|user|password|passfile|service|sslmode)\s*=`)

// isPostgres reports whether source is a connection string in either of PostgreSQL's
// forms. If it were taken for a file name, each machine would keep its own counters.
func isPostgres(source string) bool {
	return strings.Contains(source, "://") || postgresKeyword.MatchString(source)
}

// openDatabase opens a PostgreSQL database or an SQLite file, and creates the table.
func openDatabase(ctx context.Context, source string) (*database, error) {
	driver := "pgx"
	connections := 16
	if !isPostgres(source) {
		driver = "sqlite"
		connections = 1                          // SQLite allows one writer at a time
		source += "?_pragma=busy_timeout(10000)" // wait if that is another process
	}
	db, err := sql.Open(driver, source)
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	if _, err = db.ExecContext(ctx, schema); err != nil {
		// In PostgreSQL, that fails if another process creates the table at the same moment.
		_, err = db.ExecContext(ctx, schema)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("creating the table: %w", err), db.Close())
	}
	return &database{db}, nil
}

func (db *database) load(ctx context.Context, name string) (record, error) {
	var r record
	row := db.QueryRowContext(ctx, `SELECT total, version FROM counters WHERE name = $1`, name)
	err := row.Scan(&r.total, &r.version)
	if errors.Is(err, sql.ErrNoRows) {
		return record{}, nil
	}
	return r, err
}

// save stores r only if the database has the version before it. This check is
// what keeps two owners of a counter from overwriting each other.
func (db *database) save(ctx context.Context, name string, r record) (saved bool, err error) {
	result, err := db.ExecContext(ctx, `
		INSERT INTO counters (name, total, version) VALUES ($1, $2, $3)
		ON CONFLICT (name) DO UPDATE SET total = excluded.total, version = excluded.version
		WHERE counters.version = excluded.version - 1`,
		name, r.total, r.version)
	if err != nil {
		return false, err
	}
	rows, err := result.RowsAffected()
	return rows == 1, err
}
