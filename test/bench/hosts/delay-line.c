/*
 * Joins network namespaces by links with a delay, for kernels that lack netem.
 *
 *     delay-line NAMESPACE DEVICE NAMESPACE DEVICE ...
 *
 * It makes a TUN device in each namespace. The first two are the ends of one link, the next two of another, and so on.
 * Each line of its input sets the delay in microseconds, and is answered with a line. It ends when its input ends.
 * The compiler is given the MTU of the devices.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { ENDS_MAX = 6, SLOTS = 4096, NS_PER_SECOND = 1000000000 };

/* The packets on their way, oldest first. While the ring is full, further ones wait in their devices. */
static struct slot {
  int64_t due_ns;
  int device;
  ssize_t length;
  char packet[MTU];
} ring[SLOTS];
static int oldest, used;
static int64_t delay_ns;

static int64_t now_ns(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (int64_t)time.tv_sec * NS_PER_SECOND + time.tv_nsec;
}

static int make_device(const char *namespace, const char *name) {
  if (setns(open(namespace, O_RDONLY), CLONE_NEWNET) < 0) err(1, "enter %s", namespace);
  struct ifreq settings = {0};
  settings.ifr_flags = IFF_TUN | IFF_NO_PI;
  snprintf(settings.ifr_name, sizeof settings.ifr_name, "%s", name);
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ioctl(device, TUNSETIFF, &settings) < 0) err(1, "make the device %s", name);
  return device;
}

/* A packet is lost if its device is not up yet. */
static void deliver_what_is_due(void) {
  for (; used > 0 && ring[oldest].due_ns <= now_ns(); oldest = (oldest + 1) % SLOTS, used--) {
    ssize_t written = write(ring[oldest].device, ring[oldest].packet, ring[oldest].length);
    (void)written;
  }
  /* The first slots are likely to be in the processor's cache. */
  if (used == 0) oldest = 0;
}

static void take_packet(int from, int to) {
  if (used == SLOTS) return;
  struct slot *slot = &ring[(oldest + used) % SLOTS];
  slot->length = read(from, slot->packet, MTU);
  slot->device = to;
  slot->due_ns = now_ns() + delay_ns;
  if (slot->length > 0) used++;
}

static void take_delay(void) {
  char line[32];
  if (fgets(line, sizeof line, stdin) == NULL) exit(0);
  delay_ns = strtoll(line, NULL, 10) * 1000;
  puts("set");
  fflush(stdout);
}

int main(int argc, char **argv) {
  int ends = (argc - 1) / 2;
  if (ends == 0 || ends > ENDS_MAX || (argc - 1) % 4 != 0) errx(2, "give a namespace and a device for each end");
  struct pollfd inputs[1 + ENDS_MAX] = {{.fd = STDIN_FILENO, .events = POLLIN}}, *devices = inputs + 1;
  for (int i = 0; i < ends; i++) {
    devices[i] = (struct pollfd){.fd = make_device(argv[1 + 2 * i], argv[2 + 2 * i]), .events = POLLIN};
  }
  /* A real network does not become slower when the servers are busy. */
  if (sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1}) < 0) {
    warn("no real-time priority, so busy processors will lengthen the delay");
    prctl(PR_SET_TIMERSLACK, 1);
  }
  for (;;) {
    deliver_what_is_due();
    int64_t wait_ns = used == 0 ? NS_PER_SECOND : ring[oldest].due_ns - now_ns();
    if (wait_ns < 0) wait_ns = 0;
    struct timespec timeout = {wait_ns / NS_PER_SECOND, wait_ns % NS_PER_SECOND};
    int watched = used == SLOTS ? 0 : ends;
    if (ppoll(inputs, 1 + watched, &timeout, NULL) <= 0) continue;
    if (inputs[0].revents != 0) take_delay();
    for (int i = 0; i < watched; i++) {
      if (devices[i].revents & POLLERR) errx(1, "the device %s is gone", argv[2 + 2 * i]);
      if (devices[i].revents & POLLIN) take_packet(devices[i].fd, devices[i ^ 1].fd);
    }
  }
}
