/*
 * Makes a mysqld hang as a deadlock among its mutexes would: it answers nothing, but still uses processor time.
 *
 *     hang-threads PID
 *
 * It stops every thread except InnoDB's background threads, and then prints a line. They continue when this program
 * ends. It uses ptrace, because SIGKILL does not end a thread that a control group of version 1 has frozen.
 */
#define _GNU_SOURCE
#include <err.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

static int is_of_innodb(const char *name_file) {
  char name[3];
  FILE *file = fopen(name_file, "r");
  if (file == NULL) return 0;
  int matches = fread(name, sizeof name, 1, file) == 1 && memcmp(name, "ib_", sizeof name) == 0;
  fclose(file);
  return matches;
}

/* Returns the number of threads that it has stopped. A thread that is stopped already cannot be seized again. */
static int stop_threads(const char *pid) {
  char pattern[64];
  snprintf(pattern, sizeof pattern, "/proc/%s/task/*/comm", pid);
  glob_t names;
  if (glob(pattern, 0, NULL, &names) != 0) errx(1, "there is no process %s", pid);
  int stopped = 0, spared = 0, thread;
  for (size_t i = 0; i < names.gl_pathc; i++) {
    if (sscanf(names.gl_pathv[i], "/proc/%*d/task/%d", &thread) != 1) continue;
    if (is_of_innodb(names.gl_pathv[i])) spared++;
    else if (ptrace(PTRACE_SEIZE, thread, 0, 0) == 0 && ptrace(PTRACE_INTERRUPT, thread, 0, 0) == 0) stopped++;
  }
  globfree(&names);
  if (spared == 0) errx(1, "process %s has no threads of InnoDB", pid);
  return stopped;
}

int main(int argc, char **argv) {
  if (argc != 2) errx(2, "give the process id of a mysqld");
  if (stop_threads(argv[1]) == 0) err(1, "stop the threads of %s", argv[1]);
  /* A thread may have started another one meanwhile. */
  while (stop_threads(argv[1]) > 0) continue;
  puts("hanging");
  fflush(stdout);
  /* If mysqld is killed, its parent learns of that only after the tracer has collected the threads. */
  while (waitpid(-1, NULL, __WALL) > 0) continue;
}
