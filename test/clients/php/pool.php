<?php
// Serves the requests of application.ts one at a time, with PDO's persistent connections, as a worker of PHP-FPM does.

function serve(string $id, string $action, string $port, string $user): string
{
    $stage = 'connect';
    $tls = [PDO::MYSQL_ATTR_SSL_CIPHER => 'DEFAULT', PDO::MYSQL_ATTR_SSL_VERIFY_SERVER_CERT => false];
    $options = [PDO::ATTR_PERSISTENT => true] + ($user === 'tls' ? $tls : []);
    try {
        $db = new PDO("mysql:host=127.0.0.1;port=$port;dbname=" . getenv('DB_NAME'), $user, getenv('DB_PASSWORD'), $options);
        $stage = 'first';
        if ($action === 'read') {
            $select = $db->prepare(getenv('SELECT'));
            $select->execute([$id]);
            return 'ok ' . count($select->fetchAll());
        }
        $db->beginTransaction();
        $stage = 'later';
        $db->prepare(getenv('INSERT'))->execute([$id]);
        usleep(50_000);
        $db->prepare(getenv('UPDATE'))->execute([$id]);
        $stage = 'commit';
        $db->commit();
        return 'ok';
    } catch (PDOException $error) {
        return "$stage " . strtr($error->getMessage(), "\n", ' ');
    }
}

while (($line = fgets(STDIN)) !== false) {
    $request = explode(' ', rtrim($line));
    echo "$request[0] " . serve(...$request) . "\n";
}
