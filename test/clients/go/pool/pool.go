// Serves the requests of application.ts with the pools of database/sql.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
)

func main() {
	pools := map[string]*sql.DB{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		request := strings.Fields(lines.Text())
		id, action, port, user := request[0], request[1], request[2], request[3]
		if pools[port+user] == nil {
			pools[port+user] = newPool(port, user)
		}
		pool := pools[port+user]
		go func() { fmt.Println(id, serve(pool, id, action)) }()
	}
}

func newPool(port, user string) *sql.DB {
	config := mysql.NewConfig()
	config.User, config.Passwd, config.DBName = user, os.Getenv("DB_PASSWORD"), os.Getenv("DB_NAME")
	config.Net, config.Addr = "tcp", "127.0.0.1:"+port
	if user == "tls" {
		config.TLSConfig = "skip-verify"
	}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		panic(err)
	}
	pool := sql.OpenDB(connector)
	pool.SetMaxOpenConns(2)
	return pool
}

func serve(pool *sql.DB, id, action string) string {
	// The pool's own methods may repeat a statement on another connection. Those of a Conn do not.
	ctx := context.Background()
	connection, err := pool.Conn(ctx)
	if err != nil {
		return "connect " + err.Error()
	}
	defer connection.Close()
	if action == "read" {
		var slept int
		if err := connection.QueryRowContext(ctx, os.Getenv("SELECT"), id).Scan(&slept); err == sql.ErrNoRows {
			return "ok 0"
		} else if err != nil {
			return "first " + err.Error()
		}
		return "ok 1"
	}
	transaction, err := connection.BeginTx(ctx, nil)
	if err != nil {
		return "first " + err.Error()
	}
	defer transaction.Rollback()
	if _, err := transaction.Exec(os.Getenv("INSERT"), id); err != nil {
		return "later " + err.Error()
	}
	time.Sleep(50 * time.Millisecond)
	if _, err := transaction.Exec(os.Getenv("UPDATE"), id); err != nil {
		return "later " + err.Error()
	}
	if err := transaction.Commit(); err != nil {
		return "commit " + err.Error()
	}
	return "ok"
}
