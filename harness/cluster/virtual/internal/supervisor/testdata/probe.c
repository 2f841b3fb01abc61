// The probe runs on Linux and in a supervisor. With "compare", it prints what its calls return, and the two outputs must be equal. No line
// depends on the speed of the machine: a wait is either long enough for anything, or it is certain to time out.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <cpuid.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/futex.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <x86intrin.h>

#ifndef SYS_fchmodat2
#define SYS_fchmodat2 452
#endif

static char *made; // the calls so far, in memory that children share
static char buffer[1 << 16], large[8 << 20];
static struct timespec moment = {0, 20000000};

static long result(long r) { return r == -1 ? -errno : r; }
static void print(long r) { r < 0 ? printf("%s\n", strerrorname_np(-r)) : printf("%ld\n", r); }
static long show(const char *what, long r) { printf("%s: ", what), print(r); return r; }

// CALL makes a call whose missing arguments are zero. SHOW also prints its result. HOLDS prints a condition.
#define SIX(a, b, c, d, e, f, ...) (long)(a), (long)(b), (long)(c), (long)(d), (long)(e), (long)(f)
#define CALL(name, ...) (made[SYS_##name] = 1, result(syscall(SYS_##name, SIX(__VA_ARGS__, 0, 0, 0, 0, 0, 0))))
#define SHOW(name, ...) show(#name "(" #__VA_ARGS__ ")", CALL(name, __VA_ARGS__))
#define HOLDS(condition) show(#condition, !!(condition))
#define LATER(action) if (fork() == 0) { nanosleep(&moment, 0); action; _exit(0); }

static long now(int clock) {
	struct timespec t;
	clock_gettime(clock, &t);
	return t.tv_sec * 1000000000 + t.tv_nsec;
}

static volatile int caught;
static void catch(int signal) { caught = signal; }
static void mask(int how, int signal) { sigset_t s; sigemptyset(&s), sigaddset(&s, signal), sigprocmask(how, &s, 0); }
static void handle(int signal, int flags) { sigaction(signal, &(struct sigaction){.sa_handler = catch, .sa_flags = flags}, 0); }
static void reap(void) { int status; HOLDS(CALL(wait4, -1, &status) > 0), show("status", status); }

static void clocks(void) {
	struct timespec t;
	long v[4], before = now(CLOCK_MONOTONIC), timex[26] = {0};
	SHOW(nanosleep, &moment), SHOW(clock_nanosleep, CLOCK_MONOTONIC, 0, &moment);
	HOLDS(now(CLOCK_MONOTONIC) - before >= 2 * moment.tv_nsec);
	SHOW(nanosleep, (&(struct timespec){0, -1})), SHOW(nanosleep, 8), SHOW(clock_gettime, 99, &t), SHOW(clock_gettime, CLOCK_REALTIME, &t);
	SHOW(clock_nanosleep, CLOCK_REALTIME, TIMER_ABSTIME, &t), SHOW(gettimeofday, v), SHOW(sched_yield, 0);
	HOLDS(v[0] >= t.tv_sec), HOLDS(CALL(time, 0) >= t.tv_sec - 1), HOLDS(time(0) >= t.tv_sec - 1);
	HOLDS(CALL(adjtimex, timex) >= 0), HOLDS(CALL(clock_adjtime, CLOCK_REALTIME, timex) >= 0);
	for (before = now(CLOCK_MONOTONIC); now(CLOCK_MONOTONIC) < before + 5000000;) {}
}

static void timers(void) {
	long hour[4] = {0, 0, 3600, 0}, soon[4] = {0, 0, 0, 5000}, old[4], count;
	int id;
	siginfo_t info;
	sigset_t none, alarms;
	sigemptyset(&none), sigemptyset(&alarms), sigaddset(&alarms, SIGALRM), handle(SIGALRM, 0), mask(SIG_BLOCK, SIGALRM);
	SHOW(alarm, 3600), SHOW(getitimer, ITIMER_REAL, old), HOLDS(old[2] > 3000), HOLDS(CALL(alarm, 0) > 3000);
	SHOW(setitimer, ITIMER_REAL, soon), SHOW(rt_sigsuspend, &none, 8), show("caught", caught);
	SHOW(timer_create, CLOCK_MONOTONIC, (&(struct sigevent){.sigev_signo = SIGALRM, .sigev_value.sival_int = 5}), &id);
	SHOW(timer_settime, id, 0, hour), SHOW(timer_gettime, id, old), HOLDS(old[2] > 3000), SHOW(timer_settime, id, 0, soon);
	SHOW(rt_sigtimedwait, &alarms, &info, 0, 8), HOLDS(info.si_code == SI_TIMER && info.si_int == 5), SHOW(timer_getoverrun, id);
	SHOW(rt_sigtimedwait, &alarms, &info, &moment, 8), SHOW(timer_delete, id), SHOW(timer_delete, id);
	int fd = CALL(timerfd_create, CLOCK_MONOTONIC);
	SHOW(timerfd_settime, fd, 0, hour), SHOW(timerfd_gettime, fd, old), HOLDS(old[2] > 3000);
	SHOW(poll, (&(struct pollfd){fd, POLLIN | POLLOUT}), 1, 5), SHOW(timerfd_settime, fd, 0, soon), SHOW(read, fd, &count, 8), show("count", count);
	close(fd), mask(SIG_UNBLOCK, SIGALRM);
}

// nag signals the parent until it is killed, so that one signal finds it in its call.
static int nag(void) {
	int child = fork();
	while (child == 0) nanosleep(&moment, 0), kill(getppid(), SIGUSR1);
	return child;
}

static void signals(void) {
	int p[2], self = getpid(), word = 0;
	siginfo_t info = {.si_code = SI_QUEUE};
	sigset_t set, none;
	pipe(p), handle(SIGUSR1, 0), sigemptyset(&none), sigemptyset(&set), sigaddset(&set, SIGUSR2), mask(SIG_BLOCK, SIGUSR2);
	int child = nag();
	long r[] = {CALL(pause, 0), CALL(read, p[0], buffer, 1), CALL(poll, 0, 0, -1), CALL(futex, &word, FUTEX_WAIT, 0), CALL(wait4, child),
		CALL(nanosleep, (&(struct timespec){3600})), CALL(ppoll, 0, 0, 0, &none, 8)};
	handle(SIGUSR1, SA_RESTART);
	for (int i = 0; i < 7; i++) show("interrupted", r[i]);
	LATER((nanosleep(&moment, 0), nanosleep(&moment, 0), write(p[1], "x", 1)));
	SHOW(read, p[0], buffer, 1), reap(), SHOW(kill, child, SIGKILL), reap();
	SHOW(tkill, self, SIGUSR1), SHOW(tgkill, self, self, SIGUSR1), SHOW(rt_sigqueueinfo, self, SIGUSR1, &info);
	SHOW(rt_tgsigqueueinfo, self, self, SIGUSR1, &info), SHOW(pidfd_send_signal, CALL(pidfd_open, self), SIGUSR1);
	int fd = CALL(signalfd4, -1, &set, 8), poller = epoll_create1(0);
	struct epoll_event event = {EPOLLIN};
	HOLDS(CALL(signalfd, fd, &set, 8) == fd), epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event);
	LATER(kill(self, SIGUSR2));
	SHOW(epoll_wait, poller, &event, 1, -1), SHOW(read, fd, buffer, 128), reap();
}

static int word, second;
static void *waiter(void *unused) { while (!word) CALL(futex, &word, FUTEX_WAIT_PRIVATE, 0); return 0; }
static void *replace(void *unused) { CALL(execve, "/proc/self/exe", ((char *[]){"probe", "exit", 0})); return 0; }
static void *outlive(void *first) { pthread_join(*(pthread_t *)first, 0); exit(4); }

static void processes(void) {
	static pthread_t thread, first;
	siginfo_t info;
	int *shared = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pthread_create(&thread, 0, waiter, 0), nanosleep(&moment, 0), word = 1;
	CALL(futex, &word, FUTEX_CMP_REQUEUE_PRIVATE, 0, 1, &second, 1), CALL(futex, &second, FUTEX_WAKE_PRIVATE, 1), pthread_join(thread, 0);
	SHOW(futex, &word, FUTEX_WAIT, 0), SHOW(futex, &word, FUTEX_WAIT, 1, &moment), SHOW(futex, &word, FUTEX_WAIT_BITSET, 1, &moment, 0, -1);
	SHOW(futex, &word, FUTEX_WAKE_OP, 1, 1, &second, FUTEX_OP(FUTEX_OP_ADD, 3, FUTEX_OP_CMP_EQ, 0)), show("second", second);
	LATER((*shared = 1, CALL(futex, shared, FUTEX_WAKE, 1)));
	while (!*shared) CALL(futex, shared, FUTEX_WAIT, 0);
	reap();
	if (CALL(clone, SIGCHLD) == 0) CALL(set_tid_address, &word), CALL(exit, 1);
	SHOW(waitid, P_ALL, 0, &info, WEXITED), show("status", info.si_status), SHOW(wait4, -1);
	if (vfork() == 0) CALL(execveat, AT_FDCWD, "/proc/self/exe", ((char *[]){"probe", "exit", 0}));
	reap();
	LATER((pthread_create(&thread, 0, replace, 0), pause()));
	reap();
	LATER((first = pthread_self(), pthread_create(&thread, 0, outlive, &first), pthread_exit(0)));
	reap();
	LATER((word = 0, pthread_create(&thread, 0, waiter, 0), CALL(exit_group, 5)));
	reap();
	LATER((word = 0, pthread_create(&thread, 0, waiter, 0), raise(SIGTERM)));
	reap();
	int set = semget(IPC_PRIVATE, 1, 0600), memory = shmget(IPC_PRIVATE, 4096, 0600);
	HOLDS(CALL(shmat, memory) > 0), shmctl(memory, IPC_RMID, 0), SHOW(semtimedop, set, (&(struct sembuf){0, -1}), 1, &moment);
	LATER(semop(set, &(struct sembuf){0, 1}, 1));
	SHOW(semop, set, (&(struct sembuf){0, -1}), 1), reap(), semctl(set, 0, IPC_RMID);
}

static void drain(int fd) {
	long sum = 0;
	for (long n; (n = read(fd, buffer, sizeof buffer)) > 0;) sum += n;
	_exit(sum != sizeof large);
}

static void pipes(void) {
	int p[2], poller = epoll_create1(0);
	struct epoll_event event = {EPOLLIN};
	fd_set set = {0};
	pipe(p), epoll_ctl(poller, EPOLL_CTL_ADD, p[0], &event), FD_SET(p[0], &set);
	SHOW(select, p[0] + 1, &set, 0, 0, (&(struct timeval){0, 5000})), HOLDS(FD_ISSET(p[0], &set)), SHOW(epoll_pwait, poller, &event, 1, 5);
	SHOW(epoll_pwait2, poller, &event, 1, &moment), SHOW(read, p[0], buffer, 0), SHOW(read, p[1], buffer, 1), SHOW(read, 999, buffer, 1);
	LATER(CALL(writev, p[1], ((struct iovec[]){{"ab", 2}, {"c", 1}}), 2));
	FD_SET(p[0], &set), SHOW(pselect6, p[0] + 1, &set), HOLDS(FD_ISSET(p[0], &set)), SHOW(readv, p[0], (&(struct iovec){buffer, 9}), 1), reap();
	LATER((close(p[1]), drain(p[0])));
	SHOW(write, p[1], large, sizeof large), close(p[1]), reap();
	SHOW(mknod, "fifo", S_IFIFO | 0600), SHOW(mknodat, AT_FDCWD, "fifo", S_IFIFO | 0600);
	LATER(write(open("fifo", O_WRONLY), "abc", 3));
	int fd = open("fifo", O_RDONLY);
	SHOW(read, fd, buffer, 9), reap(), SHOW(read, fd, buffer, 9), close(fd);
	LATER(drain(open("fifo", O_RDONLY)));
	fd = open("fifo", O_WRONLY), SHOW(write, fd, large, sizeof large), close(fd), reap();
	struct sockaddr_un name = {AF_UNIX, "socket"};
	struct ucred peer;
	int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0), size = sizeof peer;
	SHOW(bind, listener, &name, sizeof name), SHOW(listen, listener, 1);
	LATER((connect(client, (void *)&name, sizeof name), write(client, "a", 1), nanosleep(&moment, 0), write(client, "b", 1)));
	fd = CALL(accept, listener), SHOW(recvfrom, fd, buffer, 2, MSG_WAITALL), SHOW(getsockopt, fd, SOL_SOCKET, SO_PEERCRED, &peer, &size);
	HOLDS(peer.uid == geteuid()), reap();
}

static struct sockaddr_in place;
static int size;

static int bound(int kind) {
	int fd = CALL(socket, AF_INET, kind);
	place = (struct sockaddr_in){AF_INET, 0, {htonl(INADDR_LOOPBACK)}}, size = sizeof place;
	SHOW(bind, fd, &place, size), SHOW(getsockname, fd, &place, &size);
	return fd;
}

static int events(int fd, int wanted, int timeout) {
	struct pollfd p = {fd, wanted};
	poll(&p, 1, timeout);
	return p.revents & wanted;
}

static void tcp(void) {
	int listener = bound(SOCK_STREAM), client = socket(AF_INET, SOCK_STREAM, 0), value = 9, four = 4, file = open("/proc/self/exe", O_RDONLY);
	SHOW(bind, client, &place, size), SHOW(accept, listener), SHOW(read, client, buffer, 1), SHOW(getpeername, client, buffer, &size);
	SHOW(listen, listener, 8), HOLDS(events(listener, POLLIN | POLLOUT, 0)), SHOW(connect, client, &place, size), SHOW(connect, client, &place, size);
	int server = CALL(accept4, listener, 0, 0, SOCK_CLOEXEC);
	SHOW(setsockopt, server, SOL_TCP, TCP_KEEPIDLE, &value, 4), SHOW(getsockopt, server, SOL_TCP, TCP_KEEPIDLE, buffer, &four), show("idle", *buffer);
	SHOW(recvfrom, server, buffer, 1, MSG_DONTWAIT), SHOW(sendto, client, "hello", 5), SHOW(recvfrom, server, buffer, 2, MSG_PEEK);
	SHOW(ioctl, server, FIONREAD, &value), show("unread", value), SHOW(read, server, buffer, 9), HOLDS(events(server, POLLIN, 0));
	SHOW(sendfile, client, file, 0, 100), SHOW(recvfrom, server, buffer, 100, MSG_WAITALL), HOLDS(memcmp(buffer, "\177ELF", 4) == 0);
	SHOW(setsockopt, client, SOL_SOCKET, SO_RCVTIMEO, (&(struct timeval){0, 5000}), 16), SHOW(read, client, buffer, 1);
	LATER(drain(server));
	SHOW(write, client, large, sizeof large), SHOW(shutdown, client, SHUT_WR), reap(), HOLDS(events(server, POLLRDHUP, -1));
	handle(SIGPIPE, 0), SHOW(write, client, "x", 1), show("caught", caught), close(client), close(server);
	client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), SHOW(connect, client, &place, size), HOLDS(events(client, POLLOUT, -1));
	server = accept(listener, 0, 0), setsockopt(server, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, 8), close(server);
	HOLDS(events(client, POLLIN, -1)), SHOW(read, client, buffer, 1), SHOW(read, client, buffer, 1), close(listener);
	client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), SHOW(connect, client, &place, size), HOLDS(events(client, POLLERR, -1));
	SHOW(getsockopt, client, SOL_SOCKET, SO_ERROR, &value, &four), print(-value), SHOW(connect, socket(AF_INET, SOCK_STREAM, 0), &place, size);
}

static void udp(void) {
	int server = bound(SOCK_DGRAM), client = socket(AF_INET, SOCK_DGRAM, 0);
	struct iovec out = {"hello", 5}, in = {buffer, 3};
	struct mmsghdr sent = {{&place, sizeof place, &out, 1}}, got = {{buffer + 16, 99, &in, 1}};
	SHOW(write, client, "x", 1), SHOW(sendto, client, large, 70000, 0, &place, size), SHOW(sendmsg, client, &sent), SHOW(recvmsg, server, &got);
	show("flags", got.msg_hdr.msg_flags), show("size", got.msg_hdr.msg_namelen), SHOW(sendmmsg, client, &sent, 1), SHOW(recvmmsg, server, &got, 1);
	show("length", got.msg_len), SHOW(sendto, server, "", 0, 0, buffer + 16, 16), SHOW(read, client, buffer, 9);
}

// MOVES shows which times of an open file a call moves.
#define MOVES(fd, call) do { \
	struct stat was, is; \
	fstat(fd, &was), nanosleep(&moment, 0), (void)!(call), fstat(fd, &is); \
	show("mtime by " #call, memcmp(&was.st_mtim, &is.st_mtim, sizeof is.st_mtim) != 0); \
	show("ctime by " #call, memcmp(&was.st_ctim, &is.st_ctim, sizeof is.st_ctim) != 0); \
} while (0)

static void file_times(void) {
	int fd = open("beat", O_RDWR | O_CREAT, 0600), memory = syscall(SYS_memfd_create, "beat", 0);
	MOVES(fd, write(fd, "x", 1));
	MOVES(fd, chmod("beat", 0640));
	MOVES(fd, chown("beat", geteuid(), -1));
	MOVES(fd, link("beat", "second"));
	MOVES(fd, rename("second", "third"));
	MOVES(fd, unlink("third"));
	MOVES(fd, unlink("beat"));

	MOVES(fd, write(fd, "x", 1));
	MOVES(fd, ftruncate(fd, 1));
	MOVES(fd, futimens(fd, 0));
	MOVES(fd, fchmod(fd, 0600));
	MOVES(fd, fchown(fd, geteuid(), -1));
	MOVES(memory, write(memory, "x", 1));
	close(fd), close(memory);
}

static void files(void) {
	struct stat s, other;
	struct flock all = {F_WRLCK};
	long times[4] = {5, 0, 6, 0};
	int fd = CALL(open, "a", O_RDWR | O_CREAT, 0600), again = CALL(openat, AT_FDCWD, "a", O_RDWR);
	SHOW(write, fd, "hello", 5), SHOW(pwrite64, fd, "x", 1, 9), SHOW(pwritev, fd, (&(struct iovec){"yz", 2}), 1, 10), SHOW(fstat, fd, &s);
	show("size", s.st_size), HOLDS(s.st_uid == geteuid()), HOLDS(labs(s.st_mtime - time(0)) < 600), SHOW(open, "a", O_CREAT | O_EXCL);
	SHOW(ftruncate, fd, 3), SHOW(truncate, "a", 4), SHOW(fallocate, fd, 0, 0, 4096), SHOW(fsync, fd), SHOW(fdatasync, fd), SHOW(fsync, 999);
	SHOW(sync_file_range, fd), SHOW(syncfs, 999), SHOW(msync, CALL(mmap, 0, 4096, PROT_WRITE, MAP_SHARED, fd), 4096, MS_SYNC);
	SHOW(mkdir, "d", 0700), SHOW(mkdirat, AT_FDCWD, "d", 0700), SHOW(link, "a", "d/b"), SHOW(linkat, AT_FDCWD, "a", AT_FDCWD, "c");
	SHOW(rename, "c", "e"), SHOW(renameat, AT_FDCWD, "e", AT_FDCWD, "f"), SHOW(renameat2, AT_FDCWD, "f", AT_FDCWD, "d/b", RENAME_NOREPLACE);
	SHOW(symlink, "f", "l"), SHOW(symlinkat, "f", AT_FDCWD, "l"), SHOW(readlink, "l", buffer, 9), SHOW(readlinkat, AT_FDCWD, "a", buffer, 9);
	SHOW(stat, "l", &other), HOLDS(other.st_ino == s.st_ino), SHOW(lstat, "l", &other), HOLDS(other.st_ino == s.st_ino);
	SHOW(chmod, "a", 0640), SHOW(fchmod, fd, 0644), SHOW(fchmodat, AT_FDCWD, "a", 0604), SHOW(utime, "a", times), SHOW(utimes, "a", times);
	SHOW(futimesat, AT_FDCWD, "a", times), SHOW(utimensat, fd, 0, times), SHOW(newfstatat, AT_FDCWD, "a", &s);
	show("mode", s.st_mode), show("time", s.st_mtime), show("links", s.st_nlink), show("size", s.st_size);
	SHOW(chown, "a", geteuid(), -1), SHOW(lchown, "missing", -1, -1), SHOW(fchown, fd, -1, -1), SHOW(fchownat, AT_FDCWD, "a", -1, -1);
	SHOW(getdents64, open("d", O_RDONLY), buffer, 999), SHOW(rmdir, "d"), SHOW(unlink, "d/b"), SHOW(unlinkat, AT_FDCWD, "d", AT_REMOVEDIR);
	SHOW(statfs, ".", buffer), SHOW(fstatfs, fd, buffer), HOLDS(CALL(creat, "g", 0600) > 0), SHOW(ioctl, fd, TCGETS, buffer);
	file_times();
	SHOW(inotify_add_watch, CALL(inotify_init1, 0), "a", 2);
	SHOW(flock, fd, LOCK_EX), SHOW(flock, again, LOCK_EX | LOCK_NB), SHOW(fcntl, fd, F_OFD_SETLKW, &all);
	LATER((flock(fd, LOCK_UN), nanosleep(&moment, 0), fcntl(fd, F_OFD_SETLK, &(struct flock){F_UNLCK})));
	SHOW(flock, again, LOCK_EX), SHOW(fcntl, again, F_OFD_SETLKW, &all), reap();
}

static void machine(void) {
	int u = CALL(getuid, 0), g = CALL(getgid, 0), ids[3];
	HOLDS(CALL(geteuid, 0) == u), HOLDS(CALL(getegid, 0) == g), SHOW(setuid, u), SHOW(setgid, g), SHOW(setreuid, -1, u), SHOW(setregid, -1, g);
	SHOW(setresuid, u, u, u), SHOW(setresgid, g, g, g), HOLDS(CALL(setfsuid, u) == u), HOLDS(CALL(setfsgid, g) == g);
	SHOW(getresuid, ids, ids + 1, ids + 2), HOLDS(ids[2] == u), SHOW(getresgid, ids, ids + 1, ids + 2), HOLDS(ids[2] == g);
	HOLDS(CALL(getgroups, 0) >= 0), HOLDS(CALL(setgroups, 1 << 20) < 0), SHOW(getrandom, buffer, 200), SHOW(read, open("/dev/urandom", 0), buffer, 9);
	HOLDS(CALL(sched_getaffinity, 0, 1024, buffer) > 0), SHOW(sched_setaffinity, 0, 1024, buffer), SHOW(getcpu, ids), SHOW(sysinfo, buffer);
	SHOW(getrusage, RUSAGE_SELF, buffer), HOLDS(CALL(times, buffer) > 0), HOLDS(CALL(getpriority, 0) > 0), SHOW(setpriority, 0, 0, 19);
	SHOW(sched_getscheduler, 0), SHOW(sched_setscheduler, 0, 0, &(int){0}), SHOW(sched_setparam, 0, &(int){0}), SHOW(ioprio_set, 1, 0, 0);
	HOLDS(CALL(ioprio_get, 1) >= 0), SHOW(mincore, (long)made, 4096, buffer), show("resident", *buffer & 1), SHOW(prctl, PR_SET_NAME, "probe");
	HOLDS(CALL(personality, 0xffffffff) >= 0);
}

// The supervisor is like a kernel without these calls. With these arguments, they fail on each kernel.
static void optional(void) {
	HOLDS(CALL(rseq, 0) < 0), HOLDS(CALL(clone3, 0) < 0), HOLDS(CALL(statx, -1) < 0), HOLDS(CALL(openat2, -1) < 0), HOLDS(CALL(preadv2, -1) < 0);
	HOLDS(CALL(pwritev2, -1) < 0), HOLDS(CALL(copy_file_range, -1) < 0), HOLDS(CALL(fchmodat2, -1) < 0), HOLDS(CALL(splice, -1, 0, -1, 0, 1) < 0);
	HOLDS(CALL(get_mempolicy, 0, 0, 0, 0, -1) < 0), HOLDS(CALL(set_mempolicy, -1) < 0), HOLDS(CALL(mbind, 0, 0, -1) < 0);
	HOLDS(CALL(setxattr, 0) < 0), HOLDS(CALL(lsetxattr, 0) < 0), HOLDS(CALL(fsetxattr, -1) < 0), HOLDS(CALL(removexattr, 0) < 0);
	HOLDS(CALL(lremovexattr, 0) < 0), HOLDS(CALL(fremovexattr, -1) < 0), HOLDS(CALL(io_uring_setup, 0) < 0);
	HOLDS(CALL(io_pgetevents, 0) < 0);
}

#include "cases.c"
#include "aio.c"

static void compare(void) {
	clocks(), timers(), signals(), processes(), pipes(), tcp(), udp(), files(), machine(), optional();
	kills();
	robust();
	children();
	redial();
	limits();
	library();
	overruns();
	lookups();
	remembered();
	ownTime();
	deadlock();
	besideGaps();
	aio();
	directory("many");
}

static void list(void) {
	compare();
	CALL(sync, 0); // it has no result to compare, and on Linux it would wait for all disks of the machine
	CALL(chroot, "/"); // on Linux, its result depends on the user of the test
	printf("calls:");
	for (int number = 0; number < 512; number++) if (made[number]) printf(" %d", number);
}

static void *race(void *letter) {
	for (int i = 0; i < 40; i++) write(1, letter, 1);
	return 0;
}

static void chance(void) {
	unsigned long long r;
	unsigned a, b, c, d;
	struct stat s;
	pthread_t threads[2];
	printf("seeded order ");
	for (int i = 0; i < 2; i++) pthread_create(threads + i, 0, race, "ab" + i);
	for (int i = 0; i < 2; i++) pthread_join(threads[i], 0);
	CALL(getrandom, &r, 8), printf("\nseeded getrandom %llx\n", r), read(open("/dev/urandom", 0), &r, 8), printf("seeded urandom %llx\n", r);
	asm volatile("rdrand %0" : "=r"(r)); printf("seeded rdrand %llx\n", r);
	asm volatile("rdseed %%r9d; mov %%r9, %0" : "=r"(r) : : "r9"); printf("seeded rdseed %llx\n", r);
	printf("seeded auxv %lx\n", *(long *)getauxval(AT_RANDOM)), __get_cpuid(1, &a, &b, &c, &d), fstat(creat("a", 0600), &s);
	printf("%llu %llu %x %ld %p %p %d\n", __rdtsc(), __rdtscp(&a), b, now(CLOCK_REALTIME), &r, malloc(1 << 20), getpid());
	printf("%ld %ld %ld %.*s\n", s.st_dev, s.st_ino, s.st_mtim.tv_nsec, (int)readlink("/proc/self/fd/1", buffer, 99), buffer);
	char *names[] = {"self/stat", "self/status", "self/maps", "meminfo", "stat", "uptime", "sys/kernel/random/uuid"};
	for (int i = 0; i < 7; i++) write(1, buffer, read(openat(open("/proc", 0), names[i], 0), buffer, sizeof buffer));
}

static volatile long flag, rounds;
static void *release(void *unused) { nanosleep(&moment, 0), flag = 1; return 0; }

int main(int count, char **args) {
	made = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	setvbuf(stdout, 0, _IONBF, 0);
	pthread_t thread;
	int pair[2];
#define MODE(name) if (strcmp(args[1], name) == 0)
	MODE("compare") compare();
	MODE("list") list();
	MODE("chance") chance();
	MODE("syncs") syncs();
	MODE("bulk") bulk();
	MODE("generous") generous();
	MODE("traps") traps();
	MODE("doze") doze();
	MODE("label") print(CALL(read, open("/proc/self/attr/current", O_RDONLY), buffer, 99));
	MODE("entrypoint") entrypoint();
	MODE("proc") walkProc("/proc"), walkProc("/proc/self");
	MODE("missing") missing();
	MODE("gaps") gaps();
	MODE("fsuid") fileUser();
	MODE("mounts") write(1, buffer, read(open("/proc/mounts", O_RDONLY), buffer, sizeof buffer));
	MODE("settings") settings();
	MODE("six") six();
	MODE("loopback6") loopback6(atoi(args[2]));
	MODE("order") print(directory(args[2]));
	MODE("modified") modified(args[2]);
	MODE("exit") return 3;
	MODE("crash") *(volatile int *)8 = 0;
	MODE("unknown") print(CALL(mount, 0)), print(result(syscall(500)));
	MODE("spin") {
		for (rounds = 0; rounds < 50000000;) rounds++; // this loop ends by itself
		pthread_create(&thread, 0, release, 0);
		while (!flag) _mm_pause();
		printf("%ld\n", now(CLOCK_MONOTONIC));
	}
	MODE("stuck") { // the socket is ready for poll, but read waits for a second byte
		socketpair(AF_UNIX, SOCK_STREAM, 0, pair), setsockopt(pair[0], SOL_SOCKET, SO_RCVLOWAT, &(int){2}, 4);
		write(pair[1], "x", 1), read(pair[0], buffer, 2);
	}
	MODE("reach") {
		struct sockaddr_un name = {AF_UNIX};
		place = (struct sockaddr_in){AF_INET, htons(atoi(args[2])), {htonl(INADDR_LOOPBACK)}}, strcpy(name.sun_path, args[3]);
		print(CALL(connect, socket(AF_INET, SOCK_STREAM, 0), &place, sizeof place));
		print(CALL(connect, socket(AF_UNIX, SOCK_STREAM, 0), &name, sizeof name));
	}
	MODE("write") for (int i = 2; i < count; i++) print(creat(args[i], 0600) < 0 ? -errno : 0);
	MODE("stay") {
		if (fork() == 0) setsid(), signal(SIGHUP, SIG_IGN), puts("a daemon runs");
		pause();
	}
	MODE("echo") {
		for (long n; (n = read(0, buffer, sizeof buffer)) > 0;) write(1, buffer, n);
		return getuid();
	}
}
