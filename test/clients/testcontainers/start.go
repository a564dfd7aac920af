// Starts the image with testcontainers' MySQL module, and prints the result of a query.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"os"

	_ "github.com/go-sql-driver/mysql"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/mysql"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	container, err := mysql.Run(context.Background(), os.Args[1])
	defer testcontainers.TerminateContainer(container)
	check(err)
	db, err := sql.Open("mysql", container.MustConnectionString(context.Background()))
	check(err)
	var answer int
	check(db.QueryRow("SELECT 6 * 7").Scan(&answer))
	fmt.Println(answer)
}
