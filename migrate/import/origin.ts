/** Learns from the comments at the top of a dump which tool and which server it comes from. */

/** phpMyAdmin translates its labels, so the server's version is the first one that follows a colon. */
const SERVER_VERSION = /^-- (?:Server version\t|(?![^:]*\bPHP\b)[^:]*:\s*)(\d{1,2})\.\d+\.\d+(?![.\d])(\S*)\s*$/;

export class Origin {
  tool: 'mysqldump' | 'phpMyAdmin' | null = null;
  server: 'mariadb' | 'mysql-5' | 'mysql' | null = null;

  read(comment: string): void {
    const isPhpMyAdmin = comment.startsWith('-- phpMyAdmin SQL Dump');
    if (isPhpMyAdmin || /^-- (MySQL|MariaDB) dump \d/.test(comment)) {
      this.tool = isPhpMyAdmin ? 'phpMyAdmin' : 'mysqldump';
      this.server = null;
    }
    const [, major, suffix = ''] = SERVER_VERSION.exec(comment) ?? [];
    if (this.tool === null || this.server !== null || major === undefined) return;
    this.server = /mariadb/i.test(suffix) ? 'mariadb' : Number(major) < 8 ? 'mysql-5' : 'mysql';
  }
}
