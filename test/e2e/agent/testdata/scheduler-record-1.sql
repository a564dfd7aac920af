-- The first format of the table in which masters record the state of the event scheduler. Do not change this file.
CREATE TABLE mysql.phxsql_event_scheduler (id BIGINT AUTO_INCREMENT PRIMARY KEY, epoch BIGINT NOT NULL,
  state ENUM('starting', 'running', 'stopped') NOT NULL, since BIGINT NOT NULL) ENGINE = InnoDB;
INSERT INTO mysql.phxsql_event_scheduler VALUES
  (1, 4, 'starting', 1798758000), (2, 4, 'running', 1798758000), (3, 4, 'stopped', 1798761600);
