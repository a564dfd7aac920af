/**
 * The statements that prepare a session for a comparison. They set whatever can change its results or its plans, because
 * a session inherits the server's settings and whatever init_connect does. With wait_timeout, the server closes the
 * snapshot of a caller that has frozen. ALLOW_INVALID_DATES lets any stored date be the bound of a chunk.
 */
export const sessionSql = (chunkMs: number): readonly string[] => [
  'SET NAMES utf8mb4 COLLATE utf8mb4_general_ci',
  `SET SESSION time_zone = '+00:00', timestamp = DEFAULT, sql_mode = 'ALLOW_INVALID_DATES', sql_auto_is_null = 0,
     sql_quote_show_create = 1, sql_select_limit = 18446744073709551615, sql_big_selects = 1, sql_buffer_result = 0,
     max_sort_length = 1024, optimizer_switch = 'derived_merge=on', range_optimizer_max_mem_size = 0,
     autocommit = 1, completion_type = 'NO_CHAIN', transaction_isolation = 'REPEATABLE-READ',
     information_schema_stats_expiry = 0, lock_wait_timeout = 5, max_execution_time = 0,
     net_write_timeout = 600, wait_timeout = ${Math.ceil(chunkMs / 1000) + 30}
     /*!80030 , show_gipk_in_create_table_and_information_schema = ON */`,
];
