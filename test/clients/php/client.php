<?php
// Answers the requests of driver.ts with mysqli or PDO, whichever the first argument names.

function rows(array $rows): array
{
    return ['rows', ...array_map(fn ($row) => implode('|', array_map(fn ($cell) => $cell ?? 'NULL', $row)), $rows)];
}

function withMysqli(?mysqli &$db, int $port, string $action, string $sql, array $parameters): array
{
    $db ??= new mysqli('127.0.0.1', getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'), $port);
    if ($action === 'query') {
        $quote = function () use ($db, &$parameters) {
            return "'" . $db->real_escape_string(array_shift($parameters)) . "'";
        };
        $result = $db->query(preg_replace_callback('/\?/', $quote, $sql));
        return $result === true ? ['ok', $db->affected_rows, $db->insert_id] : rows($result->fetch_all());
    }
    if ($action === 'execute') {
        $statement = $db->prepare($sql);
        $statement->execute($parameters);
        $result = $statement->get_result();
        return $result ? rows($result->fetch_all()) : ['ok', $statement->affected_rows, $statement->insert_id];
    }
    $db->{$action === 'begin' ? 'begin_transaction' : $action}();
    return ['ok', 0, 0];
}

function withPdo(?PDO &$db, int $port, string $action, string $sql, array $parameters): array
{
    $dsn = "mysql:host=127.0.0.1;port=$port;charset=utf8mb4;dbname=" . getenv('DB_NAME');
    $db ??= new PDO($dsn, getenv('DB_USER'), getenv('DB_PASSWORD'));
    if ($action === 'query' || $action === 'execute') {
        $db->setAttribute(PDO::ATTR_EMULATE_PREPARES, $action === 'query');
        $statement = $db->prepare($sql);
        $statement->execute($parameters);
        if ($statement->columnCount() > 0) {
            return rows($statement->fetchAll(PDO::FETCH_NUM));
        }
        return ['ok', $statement->rowCount(), $db->lastInsertId()];
    }
    $db->{$action === 'begin' ? 'beginTransaction' : $action}();
    return ['ok', 0, 0];
}

$answer = $argv[1] === 'pdo' ? 'withPdo' : 'withMysqli';
$connections = [];
while (($line = fgets(STDIN)) !== false) {
    $fields = explode("\t", rtrim($line, "\n"));
    [$port, $action] = $fields;
    try {
        $reply = $action === 'version'
            ? ['rows', mysqli_get_client_info()]
            : $answer($connections[$port], (int) $port, $action, $fields[2] ?? '', array_slice($fields, 3));
    } catch (mysqli_sql_exception | PDOException $error) {
        $number = $error->errorInfo[1] ?? $error->getCode();
        if (in_array($number, [1053, 2006, 2013])) {
            unset($connections[$port]);
        }
        $reply = ['error', $number, $error->getMessage()];
    }
    echo implode("\t", $reply), "\n";
}
