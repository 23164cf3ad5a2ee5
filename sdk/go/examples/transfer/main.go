// Transfer moves money between two accounts: go run ./examples/transfer postgres://lattice@127.0.0.1:7432/lattice
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5"

	"latticedb"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, defaults := context.Background(), latticedb.TxOptions{}
	db := must(latticedb.Connect(ctx, os.Args[1], latticedb.Options{}))
	defer db.Close()
	must(db.Exec(ctx, defaults, "create table wallet (id int primary key, balance int not null)"))
	must(db.BulkInsert(ctx, defaults, "wallet", []string{"id", "balance"}, [][]any{{1, 100}, {2, 100}}))
	err := db.Transaction(ctx, latticedb.TxOptions{Isolation: pgx.Serializable}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "update wallet set balance = balance - $1 where id = 1", 30); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, "update wallet set balance = balance + $1 where id = 2", 30)
		return err
	})
	if errors.Is(err, latticedb.ErrOutcomeUnknown) {
		fmt.Println("check the balances before repeating the transfer")
	} else if err != nil {
		log.Fatal(err)
	}
	balances := must(latticedb.Query(ctx, db, defaults, pgx.RowTo[int], "select balance from wallet where id = $1", 2))
	fmt.Println("balance:", balances[0])
	must(db.Exec(ctx, defaults, "drop table wallet"))
}
