// Lists the session variables that the port sets again on a replica or a new master.

const names = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/));

/**
 * These mean the same on every server, and keep their value until they are set again. test/e2e/proxy/drivers.test.ts
 * compares them with the server's list, and says why each of the others is left out.
 */
const RESTORED = names(`
  auto_increment_increment auto_increment_offset big_tables block_encryption_mode character_set_client
  character_set_connection character_set_results character_set_server collation_connection collation_server
  completion_type cte_max_recursion_depth default_storage_engine default_table_encryption default_tmp_storage_engine
  default_week_format div_precision_increment enable_cascade_triggers enable_secondary_engine_statistics
  end_markers_in_json eq_range_index_dive_limit explain_format explain_json_format_version
  explicit_defaults_for_timestamp foreign_key_checks generated_random_password_length group_concat_max_len
  group_replication_consistency information_schema_stats_expiry innodb_ddl_buffer_size innodb_ddl_threads
  innodb_ft_enable_stopword innodb_lock_wait_timeout innodb_parallel_read_threads innodb_table_locks
  interactive_timeout join_buffer_size keep_files_on_create lc_messages lc_time_names lock_wait_timeout long_query_time
  max_error_count max_execution_time max_heap_table_size max_join_size max_length_for_sort_data max_points_in_geometry
  max_seeks_for_key max_sort_length max_sp_recursion_depth myisam_sort_buffer_size myisam_stats_method net_read_timeout
  net_retry_count net_write_timeout old_alter_table optimizer_max_subgraph_pairs optimizer_prune_level
  optimizer_search_depth optimizer_switch optimizer_trace_features optimizer_trace_limit optimizer_trace_max_mem_size
  optimizer_trace_offset parser_max_mem_size print_identified_with_as_hex profiling_history_size query_alloc_block_size
  query_prealloc_size range_alloc_block_size range_optimizer_max_mem_size read_buffer_size read_rnd_buffer_size
  restrict_fk_on_non_standard_key secondary_engine_cost_threshold select_into_disk_sync set_operations_buffer_size
  show_create_table_skip_secondary_engine show_create_table_verbosity show_gipk_in_create_table_and_information_schema
  sort_buffer_size sql_big_selects sql_buffer_result sql_mode sql_notes sql_quote_show_create sql_safe_updates
  sql_select_limit sql_warnings terminology_use_previous time_zone tmp_table_size transaction_alloc_block_size
  transaction_allow_batching transaction_isolation transaction_prealloc_size transaction_read_only unique_checks
  updatable_views_with_limit use_secondary_engine wait_timeout windowing_use_high_precision`);

/**
 * While one of these is on, a statement leaves something for later ones: the row that IS NULL finds, a profile or a
 * trace. Rails, Django and the ODBC drivers switch the first one off in each session.
 */
const RESTORED_IF_OFF = names('sql_auto_is_null profiling optimizer_trace');

/** Whether another server can be given this value. Setting any other keeps the session on the master. */
export function isRestored(name: string, value: string): boolean {
  if (/['\\]/.test(value)) return false;
  return RESTORED.has(name) || (RESTORED_IF_OFF.has(name) && /^(OFF$|0$|enabled=off,)/.test(value));
}
