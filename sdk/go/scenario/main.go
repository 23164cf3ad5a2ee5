// The shared scenario. test/sdk/scenario.ts describes its output.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"latticedb"
)

var ctx = context.Background()

func check(_ any, err error) {
	if err != nil {
		panic(err)
	}
}

func transfer(db *latticedb.Client, n int64) {
	err := db.Transaction(ctx, latticedb.TxOptions{Isolation: pgx.Serializable}, func(tx pgx.Tx) error {
		batch := &pgx.Batch{}
		batch.Queue("update account set balance = balance - 1 where id = $1", n%100)
		batch.Queue("update account set balance = balance + 1 where id = $1", 100+n%7)
		batch.Queue("insert into ledger values ($1)", n)
		return tx.SendBatch(ctx, batch).Close()
	})
	switch {
	case err == nil:
		fmt.Println("committed", n)
	case errors.Is(err, latticedb.ErrOutcomeUnknown):
		fmt.Println("unknown", n)
	default:
		fmt.Println("failed", n, err)
	}
	line := "nodes"
	for _, node := range db.Nodes() {
		line += fmt.Sprintf(" %s,%s,%d", node.Address, node.Breaker, node.Requests)
	}
	fmt.Println(line)
}

func main() {
	db, err := latticedb.Connect(ctx, os.Args[1], latticedb.Options{Retries: 30, RefreshInterval: 500 * time.Millisecond, BreakerCooldown: 200 * time.Millisecond})
	check(db, err)
	defer db.Close()
	rows := [][]any{{0, 0, nil}}
	for i := 1; i < 107; i++ {
		rows = append(rows, []any{i, 0, "a\t\"b\",\\N\n'é"})
	}
	check(db.BulkInsert(ctx, latticedb.TxOptions{}, "public.account", []string{"id", "balance", "Note"}, rows))
	show := func(label string, level latticedb.Consistency, sql string, args ...any) {
		values, err := latticedb.Query(ctx, db, latticedb.TxOptions{Consistency: level}, pgx.RowTo[any], sql, args...)
		check(values, err)
		fmt.Println(label, values[0])
	}
	show("level", latticedb.One, "show lattice.consistency")
	show("default", "", "show lattice.consistency")
	show("prepared", "", "select count(*) from pg_prepared_statements where strpos(statement, $1) > 0", "strpos")
	swallow := func(tx pgx.Tx) error {
		_, _ = tx.Exec(ctx, "select 1 / 0")
		return nil
	}
	if db.Transaction(ctx, latticedb.TxOptions{}, swallow) != nil {
		fmt.Println("swallowed error")
	}
	fmt.Println("ready")
	var ids atomic.Int64
	var stop atomic.Bool
	var workers sync.WaitGroup
	for range 8 {
		workers.Go(func() {
			for ; !stop.Load(); time.Sleep(50 * time.Millisecond) {
				transfer(db, ids.Add(1))
			}
		})
	}
	check(io.ReadAll(os.Stdin))
	stop.Store(true)
	workers.Wait()
}
