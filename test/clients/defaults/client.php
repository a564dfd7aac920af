<?php
// Answers the queries of driver.ts with Laravel, Doctrine or ODBC, whichever the first argument names, on one connection.

function connect(string $library, string $port): Closure
{
    [$host, $user, $password, $name] = ['127.0.0.1', getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME')];
    if ($library === 'laravel') {
        require 'Illuminate/Database/autoload.php';
        $manager = new Illuminate\Database\Capsule\Manager();
        // These are the settings of a new Laravel project.
        $manager->addConnection([
            'driver' => 'mysql', 'charset' => 'utf8mb4', 'collation' => 'utf8mb4_unicode_ci', 'strict' => true,
            'host' => $host, 'port' => $port, 'username' => $user, 'password' => $password, 'database' => $name,
        ]);
        return fn ($sql) => $manager->getConnection()->select($sql);
    }
    if ($library === 'doctrine') {
        require 'Doctrine/DBAL/autoload.php';
        $url = ['driver' => 'pdo_mysql', 'dbname' => $name, ...compact('host', 'port', 'user', 'password')];
        return Doctrine\DBAL\DriverManager::getConnection($url)->fetchAllNumeric(...);
    }
    $db = new PDO("odbc:Driver={MariaDB Unicode};Server=$host;Port=$port;Database=$name;UID=$user;PWD=$password");
    return function ($sql) use ($db) {
        $statement = $db->query($sql);
        return $statement->columnCount() > 0 ? $statement->fetchAll(PDO::FETCH_NUM) : [];
    };
}

while (($line = fgets(STDIN)) !== false) {
    [$port, , $sql] = explode("\t", rtrim($line, "\n"));
    $query ??= connect($argv[1], $port);
    echo implode("\t", ['rows', ...array_map(fn ($row) => array_values((array) $row)[0], $query($sql))]), "\n";
}
