// Answers the requests of driver.ts with database/sql and Go-MySQL-Driver.
package main

import (
	"bufio"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// A session is a pool or a transaction.
type session interface {
	Exec(string, ...any) (sql.Result, error)
	Query(string, ...any) (*sql.Rows, error)
	Prepare(string) (*sql.Stmt, error)
}

var (
	pools       = map[string]*sql.DB{}
	transaction *sql.Tx
)

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		reply, err := answer(strings.Split(lines.Text(), "\t"))
		if err != nil {
			refusal := &mysql.MySQLError{}
			errors.As(err, &refusal)
			reply = fmt.Sprintf("error\t%d\t%v", refusal.Number, err)
		}
		fmt.Println(reply)
	}
}

func poolFor(port string) *sql.DB {
	if pools[port] == nil {
		config := mysql.NewConfig()
		config.User, config.Passwd, config.DBName = os.Getenv("DB_USER"), os.Getenv("DB_PASSWORD"), os.Getenv("DB_NAME")
		config.Net, config.Addr = "tcp", "127.0.0.1:"+port
		config.InterpolateParams = true
		connector, err := mysql.NewConnector(config)
		if err != nil {
			panic(err)
		}
		pools[port] = sql.OpenDB(connector)
		pools[port].SetMaxOpenConns(1)
	}
	return pools[port]
}

func answer(request []string) (reply string, err error) {
	pool := poolFor(request[0])
	switch request[1] {
	case "version":
		build, _ := debug.ReadBuildInfo()
		return "rows\t" + build.Deps[len(build.Deps)-1].Version + ", " + build.GoVersion, nil
	case "begin":
		transaction, err = pool.Begin()
	case "commit":
		transaction, err = nil, transaction.Commit()
	case "rollback":
		transaction, err = nil, transaction.Rollback()
	default:
		if transaction != nil {
			return run(transaction, request)
		}
		return run(pool, request)
	}
	return "ok\t0\t0", err
}

func run(db session, request []string) (string, error) {
	text := request[2]
	var parameters []any
	for _, parameter := range request[3:] {
		parameters = append(parameters, parameter)
	}
	reads := strings.Contains(text, "SELECT")
	if request[1] == "query" {
		if reads {
			return formatRows(db.Query(text, parameters...))
		}
		return formatResult(db.Exec(text, parameters...))
	}
	statement, err := db.Prepare(text)
	if err != nil {
		return "", err
	}
	defer statement.Close()
	if reads {
		return formatRows(statement.Query(parameters...))
	}
	return formatResult(statement.Exec(parameters...))
}

func formatResult(result sql.Result, err error) (string, error) {
	if err != nil {
		return "", err
	}
	affected, _ := result.RowsAffected()
	id, _ := result.LastInsertId()
	return fmt.Sprintf("ok\t%d\t%d", affected, id), nil
}

func formatRows(rows *sql.Rows, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer rows.Close()
	columns, _ := rows.Columns()
	reply := "rows"
	for rows.Next() {
		values := make([]sql.NullString, len(columns))
		targets := make([]any, len(columns))
		for i := range values {
			targets[i] = &values[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return "", err
		}
		cells := make([]string, len(columns))
		for i, value := range values {
			cells[i] = value.String
			if !value.Valid {
				cells[i] = "NULL"
			}
		}
		reply += "\t" + strings.Join(cells, "|")
	}
	return reply, rows.Err()
}
