/*
 * A preloaded library that lets a test move a process's wall clock. CLOCK_REALTIME becomes the true time plus an
 * offset, which is the signed 64-bit number of nanoseconds at the start of PHXSQL_CLOCK_FILE. The file is read through
 * a shared mapping, so a step is free and takes effect at once. Other clocks are unchanged. libfaketime does the same,
 * but makes mysqld fifteen times slower.
 *
 * The deadlines of timed waits on the wall clock are converted back to true time. Deadlines on other clocks are
 * recognized by their small values and passed through.
 *
 *     cc -std=c23 -shared -fPIC -O2 -o wall-clock.so wall-clock.c -ldl
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000LL
/* A time below this (September 2001) is taken to be from a clock that started at boot, not from the wall clock. */
#define WALL_SECONDS_MIN 1000000000

static const int64_t none = 0;
static const volatile int64_t *offset = &none;
static int (*real_clock_gettime)(clockid_t, struct timespec *);
static int (*real_cond_timedwait)(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);
static int (*real_mutex_timedlock)(pthread_mutex_t *, const struct timespec *);
static int (*real_sem_timedwait)(sem_t *, const struct timespec *);

static void *find(const char *name, const char *version) {
  void *found = version == NULL ? NULL : dlvsym(RTLD_NEXT, name, version);
  return found == NULL ? dlsym(RTLD_NEXT, name) : found;
}

/* Looks up the real functions. Each hook calls this, because it may run before the constructor. */
static void prepare(void) {
  if (real_clock_gettime != NULL) return;
#if defined(__x86_64__)
  const char *second = "GLIBC_2.3.2"; /* the older version lays out condition variables differently */
#else
  const char *second = NULL;
#endif
  real_cond_timedwait = find("pthread_cond_timedwait", second);
  real_mutex_timedlock = find("pthread_mutex_timedlock", NULL);
  real_sem_timedwait = find("sem_timedwait", NULL);
  real_clock_gettime = find("clock_gettime", NULL);
}

__attribute__((constructor)) static void begin(void) {
  prepare();
  const char *file = getenv("PHXSQL_CLOCK_FILE");
  int fd = file == NULL ? -1 : open(file, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return;
  void *mapped = mmap(NULL, sizeof(int64_t), PROT_READ, MAP_SHARED, fd, 0);
  close(fd);
  if (mapped != MAP_FAILED) offset = mapped;
}

static void move(struct timespec *time, int64_t by) {
  int64_t nanoseconds = time->tv_nsec + by % SECOND;
  time->tv_sec += by / SECOND + (nanoseconds < 0 ? -1 : nanoseconds / SECOND);
  time->tv_nsec = nanoseconds < 0 ? nanoseconds + SECOND : nanoseconds % SECOND;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  prepare();
  int result = real_clock_gettime(clock, time);
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) move(time, *offset);
  return result;
}

int gettimeofday(struct timeval *restrict time, void *restrict zone) {
  struct timespec now;
  (void)zone;
  if (clock_gettime(CLOCK_REALTIME, &now) != 0) return -1;
  time->tv_sec = now.tv_sec;
  time->tv_usec = now.tv_nsec / 1000;
  return 0;
}

time_t time(time_t *result) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (result != NULL) *result = now.tv_sec;
  return now.tv_sec;
}

static struct timespec true_time(const struct timespec *until) {
  struct timespec moved = *until;
  if (moved.tv_sec >= WALL_SECONDS_MIN) move(&moved, -*offset);
  return moved;
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until) {
  prepare();
  struct timespec moved = true_time(until);
  return real_cond_timedwait(cond, mutex, &moved);
}

int pthread_mutex_timedlock(pthread_mutex_t *mutex, const struct timespec *until) {
  prepare();
  struct timespec moved = true_time(until);
  return real_mutex_timedlock(mutex, &moved);
}

int sem_timedwait(sem_t *semaphore, const struct timespec *until) {
  prepare();
  struct timespec moved = true_time(until);
  return real_sem_timedwait(semaphore, &moved);
}
