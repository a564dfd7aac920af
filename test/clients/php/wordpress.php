<?php
// Runs one request of WordPress and prints the result as JSON.
// Arguments: the folder of WordPress, a port, a table prefix, `install`, `post` or `read`, and the title of a post.

// WordPress overwrites global variables such as $action, so these are constants.
[, $folder, $port, $table_prefix] = $argv;
define('ACTION', $argv[4]);
define('TITLE', $argv[5]);

define('ABSPATH', "$folder/");
define('DB_HOST', (getenv('DB_SERVER') ?: '127.0.0.1') . ":$port");
define('DB_USER', getenv('DB_USER'));
define('DB_PASSWORD', getenv('DB_PASSWORD'));
define('DB_NAME', getenv('DB_NAME'));
define('DB_CHARSET', 'utf8mb4');
define('DB_COLLATE', '');
define('WP_CONTENT_DIR', "$folder/wp-content");
define('WP_SITEURL', 'http://wordpress.invalid');
define('WP_INSTALLING', ACTION === 'install');
$_SERVER['HTTP_HOST'] = 'wordpress.invalid';

// WordPress must contact no host other than the database.
define('DISABLE_WP_CRON', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);
$wp_filter['pre_http_request'][0][] = ['function' => fn () => new WP_Error('blocked'), 'accepted_args' => 0];
function wp_mail(): bool
{
    return true;
}

require ABSPATH . 'wp-settings.php';

if (ACTION === 'install') {
    require ABSPATH . 'wp-admin/includes/upgrade.php';
    wp_install('A test site', 'admin', 'admin@wordpress.invalid', false, '', 'admin password');
    // The installer looks for tables and options before it has created them. Every other error counts.
    $EZSQL_ERROR = array_filter($EZSQL_ERROR ?? [], fn ($error) => !str_contains($error['error_str'], "doesn't exist"));
}
if (ACTION !== 'read') {
    $id = wp_insert_post(['post_title' => 'Draft', 'post_author' => 1]);
    wp_update_post(['ID' => $id, 'post_title' => TITLE, 'post_status' => 'publish']);
}

wp_cache_flush();
// This query uses SQL_CALC_FOUND_ROWS and FOUND_ROWS(), which must reach the same server.
$newest = new WP_Query(['posts_per_page' => 1, 'orderby' => 'ID']);
echo json_encode([
    'version' => $wp_version,
    'site' => get_option('blogname'),
    'admin' => get_userdata(1)->user_login ?? null,
    'posts' => $newest->found_posts,
    'newest' => $newest->posts[0]->post_title ?? null,
    'errors' => array_values(array_unique(array_column($EZSQL_ERROR ?? [], 'error_str'))),
]);
