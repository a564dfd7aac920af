<?php
// Reads random rows of sysbench's first table, and prints how many answers were right, and the seconds they took.
// The kinds "login" and "login-tls" log in for each row. The kind "prepare" prepares and closes a statement for each.

[, $host, $port, $user, $password, $database, $kind, $requests, $rows, $seed] = $argv;
mysqli_report(MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT);
mt_srand((int) $seed);

$flags = $kind === 'login-tls' ? MYSQLI_CLIENT_SSL | MYSQLI_CLIENT_SSL_DONT_VERIFY_SERVER_CERT : 0;
$connect = function () use ($host, $port, $user, $password, $database, $flags) {
    $connection = mysqli_init();
    $connection->real_connect($host, $user, $password, $database, (int) $port, null, $flags);
    return $connection;
};

$kept = $kind === 'prepare' ? $connect() : null;
$right = 0;
$began = hrtime(true);
for ($i = 0; $i < $requests; $i++) {
    $id = mt_rand(1, (int) $rows);
    if ($kept === null) {
        $connection = $connect();
        $row = $connection->query("SELECT id, c FROM sbtest1 WHERE id = $id")->fetch_row();
        $connection->close();
    } else {
        $statement = $kept->prepare('SELECT id, c FROM sbtest1 WHERE id = ?');
        $statement->execute([$id]);
        $row = $statement->get_result()->fetch_row();
        $statement->close();
    }
    if ((int) $row[0] === $id) $right++;
}
echo $right, ' ', (hrtime(true) - $began) / 1e9;
