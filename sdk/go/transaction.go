package latticedb

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Consistency is the number of replicas of a quorum table that must respond.
type Consistency string

// The consistency levels.
const (
	One         Consistency = "one"
	Two         Consistency = "two"
	Quorum      Consistency = "quorum"
	LocalQuorum Consistency = "local_quorum"
	All         Consistency = "all"
)

// TxOptions configures a transaction. A zero field selects the session's default.
type TxOptions struct {
	Isolation   pgx.TxIsoLevel
	ReadOnly    bool
	Consistency Consistency
}

// Serialization failure, deadlock, unavailable partition, node not ready: the server has rolled back.
var noEffect = []string{"40001", "40P01", "08006", "57P03"}

func (o TxOptions) begin() (string, error) {
	begin := "BEGIN"
	if o.ReadOnly {
		begin += " READ ONLY"
	}
	if o.Isolation != "" {
		if !slices.Contains([]pgx.TxIsoLevel{pgx.Serializable, pgx.RepeatableRead, pgx.ReadCommitted, pgx.ReadUncommitted}, o.Isolation) {
			return "", fmt.Errorf("latticedb: unknown isolation level %q", o.Isolation)
		}
		begin += " ISOLATION LEVEL " + string(o.Isolation)
	}
	if o.Consistency != "" {
		if !slices.Contains([]Consistency{One, Two, Quorum, LocalQuorum, All}, o.Consistency) {
			return "", fmt.Errorf("latticedb: unknown consistency level %q", o.Consistency)
		}
		begin += "; SET LOCAL lattice.consistency = '" + string(o.Consistency) + "'"
	}
	return begin, nil
}

// Transaction runs body and commits. It runs again after a failure that had no effect, so it must be safe to repeat.
func (c *Client) Transaction(ctx context.Context, options TxOptions, body func(pgx.Tx) error) error {
	begin, err := options.begin()
	if err != nil {
		return err
	}
	for attempt := 0; ; attempt++ {
		retry, err := c.attempt(ctx, begin, options.ReadOnly, body)
		if doubt, ok := err.(*inDoubt); ok {
			retry, err = c.resolve(ctx, doubt)
		}
		if !retry || attempt >= c.options.Retries {
			return err
		}
		pause := min(time.Second, 10*time.Millisecond<<min(attempt, 7)) / 2
		select {
		case <-time.After(pause + rand.N(pause)):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// inDoubt is the error of a commit that has a token and no response.
type inDoubt struct {
	error
	token string
}

// resolve asks any node for the outcome. After "not committed" the transaction can never commit.
func (c *Client) resolve(ctx context.Context, doubt *inDoubt) (retry bool, err error) {
	committed, err := Query(ctx, c, TxOptions{}, pgx.RowTo[bool], "select pg_catalog.lattice_commit_outcome($1)", doubt.token)
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrOutcomeUnknown, errors.Join(doubt.error, err))
	}
	if committed[0] {
		return false, nil
	}
	return true, doubt.error
}

func (c *Client) attempt(ctx context.Context, begin string, readOnly bool, body func(pgx.Tx) error) (retry bool, err error) {
	n, conn, err := c.acquire(ctx)
	if err != nil {
		return errors.Is(err, ErrUnavailable), err
	}
	failed, committing, token := false, false, ""
	defer func() {
		conn.Release()
		if failed {
			n.pool.Reset()
		}
		c.balancer.release(n, failed)
	}()
	c.discover(ctx, n, conn)
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: begin})
	if err == nil {
		defer func() { _ = tx.Rollback(ctx) }()
		if err = body(tx); err == nil {
			committing = !readOnly && !conn.Conn().IsClosed()
			token = conn.Conn().PgConn().ParameterStatus("lattice.commit_token")
			err = tx.Commit(ctx)
		}
	}
	if err == nil {
		return false, nil
	}
	code := ""
	if serverError, ok := errors.AsType[*pgconn.PgError](err); ok {
		code = serverError.Code
	}
	lost := conn.Conn().IsClosed()
	failed = (lost && ctx.Err() == nil) || code == "57P03"
	if code == "40003" || (lost && committing) {
		if committing && token != "" {
			return false, &inDoubt{err, token}
		}
		return false, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	return failed || slices.Contains(noEffect, code), err
}

// Query collects the rows of a query. It runs read-only, so it is retried after any lost connection.
func Query[T any](ctx context.Context, c *Client, options TxOptions, scan pgx.RowToFunc[T], sql string, args ...any) (all []T, err error) {
	options.ReadOnly = true
	err = c.Transaction(ctx, options, func(tx pgx.Tx) (err error) {
		rows, _ := tx.Query(ctx, sql, args...) // CollectRows returns the error.
		all, err = pgx.CollectRows(rows, scan)
		return err
	})
	return all, err
}

// Exec runs one statement in a transaction and returns its row count.
func (c *Client) Exec(ctx context.Context, options TxOptions, sql string, args ...any) (count int64, err error) {
	err = c.Transaction(ctx, options, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, sql, args...)
		count = tag.RowsAffected()
		return err
	})
	return count, err
}

// BulkInsert inserts rows with COPY in one transaction. The table is "name" or "schema.name", unquoted.
func (c *Client) BulkInsert(ctx context.Context, options TxOptions, table string, columns []string, rows [][]any) (count int64, err error) {
	err = c.Transaction(ctx, options, func(tx pgx.Tx) (err error) {
		count, err = tx.CopyFrom(ctx, strings.Split(table, "."), columns, pgx.CopyFromRows(rows))
		return err
	})
	return count, err
}
