// Further cases of the probe, which includes this file.

// syncs prints for each way to sync whether it has taken the time of a fast disk.
static void syncs(void) {
	int fd = open("a", O_RDWR | O_CREAT | O_DSYNC, 0600);
	void *mapped = mmap(0, 4096, PROT_WRITE, MAP_SHARED, fd, 0);
	for (int way = 0; way < 3; way++) {
		long before = now(CLOCK_MONOTONIC);
		if (way == 0) write(fd, "x", 1);
		if (way == 1) fsync(fd);
		if (way == 2) msync(mapped, 4096, MS_SYNC);
		print(now(CLOCK_MONOTONIC) - before >= 100000);
	}
}

// kills has the ways in which a process orders its own SIGKILL.
static void kills(void) {
	LATER(raise(SIGKILL));
	reap();
	if (fork() == 0) {
		int id;
		CALL(timer_create, CLOCK_MONOTONIC, &(struct sigevent){.sigev_signo = SIGKILL}, &id);
		CALL(timer_settime, id, 0, &(struct itimerspec){.it_value = moment});
		for (;;) pause();
	}
	reap();
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	if (fork() == 0) {
		if (fork() == 0) {
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			kill(getppid(), SIGTERM);
		}
		for (;;) pause();
	}
	int one, other;
	wait(&one);
	wait(&other);
	HOLDS(one + other == SIGTERM + SIGKILL);
}

// bulk prints whether many writes, and then as many reads, have taken less than 4 microseconds each.
static void bulk(void) {
	const int calls = 8000;
	int fd = open("a", O_RDWR | O_CREAT, 0600);
	for (int reads = 0; reads < 2; reads++) {
		long before = now(CLOCK_MONOTONIC);
		lseek(fd, 0, SEEK_SET);
		for (int i = 0; i < calls; i++) syscall(reads ? SYS_read : SYS_write, fd, buffer, 1);
		print(now(CLOCK_MONOTONIC) - before < calls * 4000);
	}
}

// doze prints the milliseconds of a sleep as the monitor of Go makes it, and those of a slightly longer one.
static void doze(void) {
	for (long length = 20000; length <= 21000; length += 1000) {
		long before = now(CLOCK_MONOTONIC);
		syscall(SYS_nanosleep, &(struct timespec){0, length}, 0);
		print((now(CLOCK_MONOTONIC) - before) / 1000000);
	}
}

// traps computes without a call, so that the watchdog looks, and mostly executes an instruction that the supervisor has replaced.
static void traps(void) {
	unsigned a, b, c, d;
	for (int round = 0; round < 12; round++) {
		for (int i = 0; i < 8000; i++) {
			__cpuid(0, a, b, c, d);
			for (volatile int work = 0; work < 2000;) work++;
		}
		getuid();
	}
}

// robust waits for a lock whose owner is another process, which ends.
static void robust(void) {
	pthread_mutex_t *lock = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	pthread_mutexattr_t kind;
	pthread_mutexattr_init(&kind);
	pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
	pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
	pthread_mutex_init(lock, &kind);
	int locked[2];
	pipe(locked);
	if (fork() == 0) {
		pthread_mutex_lock(lock);
		write(locked[1], "x", 1);
		nanosleep(&moment, 0);
		_exit(0);
	}
	read(locked[0], buffer, 1);
	HOLDS(pthread_mutex_lock(lock) == EOWNERDEAD);
	reap();
}

static void *awaitChild(void *failures) {
	for (int round = 0; round < 40; round++) {
		int child = fork();
		if (child == 0) {
			nanosleep(&(struct timespec){0, 1000000 + 100000 * (round % 7)}, 0);
			_exit(0);
		}
		*(int *)failures += CALL(wait4, child) != child;
	}
	return 0;
}

// children counts the waits that fail while each end of a child interrupts those of the other threads.
static void children(void) {
	pthread_t threads[4];
	int failures[4] = {0};
	handle(SIGCHLD, SA_RESTART);
	for (int i = 0; i < 4; i++) pthread_create(threads + i, 0, awaitChild, failures + i);
	for (int i = 0; i < 4; i++) pthread_join(threads[i], 0);
	show("failed waits", failures[0] + failures[1] + failures[2] + failures[3]);
	signal(SIGCHLD, SIG_DFL);
}

// redial waits for a server with one socket, as start scripts do.
static void redial(void) {
	int listener = bound(SOCK_STREAM);
	int client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int value = 9;
	setsockopt(client, SOL_TCP, TCP_KEEPIDLE, &value, 4);
	SHOW(connect, client, &place, size);
	SHOW(connect, client, &place, size);
	listen(listener, 8);
	SHOW(connect, client, &place, size);
	SHOW(write, client, "x", 1);
	SHOW(fcntl, client, F_GETFD);
	SHOW(getsockopt, client, SOL_TCP, TCP_KEEPIDLE, buffer, &(int){4});
	show("idle", *buffer);

	struct sockaddr_in own;
	client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	SHOW(connect, client, &place, size);
	getsockname(client, (void *)&own, &(socklen_t){sizeof own});
	HOLDS(own.sin_port != 0 && own.sin_addr.s_addr == place.sin_addr.s_addr);
}

// limits sets what the limits of this process allow.
static void limits(void) {
	struct rlimit files;
	getrlimit(RLIMIT_NOFILE, &files);
	SHOW(setrlimit, RLIMIT_NOFILE, (&(struct rlimit){500, files.rlim_max}));
	SHOW(prlimit64, 0, RLIMIT_NOFILE, (&(struct rlimit){2, 1}));
	SHOW(prlimit64, 0, RLIMIT_NOFILE, &files, &files);
	show("files", files.rlim_cur);
}

// generous asks for the limits that Docker allows. It then prints that of a core after a try to lower it.
static void generous(void) {
	struct rlimit core;
	print(CALL(setrlimit, RLIMIT_NOFILE, (&(struct rlimit){1 << 20, 1 << 20})));
	print(CALL(prlimit64, 0, RLIMIT_CORE, (&(struct rlimit){RLIM_INFINITY, RLIM_INFINITY})));
	print(CALL(setrlimit, RLIMIT_CORE, (&(struct rlimit){0, 0})));
	getrlimit(RLIMIT_CORE, &core);
	print(core.rlim_cur);
}

// library prints whether /proc names the vDSO that the program has got.
static void library(void) {
	unsigned long entry[2] = {0};
	int fd = open("/proc/self/auxv", O_RDONLY);
	while (entry[0] != AT_SYSINFO_EHDR && read(fd, entry, sizeof entry) > 0) {}
	print(entry[1] == getauxval(AT_SYSINFO_EHDR));
}

// settings prints whether eth0 runs, and the results of two questions that Erlang asks.
static void settings(void) {
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	const int wanted = IFF_RUNNING | 1 << 16; // without IFF_LOWER_UP, the kernel soon clears the first
	struct ifaddrs *link;
	getifaddrs(&link);
	while (strcmp(link->ifa_name, "eth0") != 0) link = link->ifa_next;
	print((link->ifa_flags & wanted) == wanted);
	print(CALL(getsockopt, fd, SOL_IP, IP_RECVTOS, buffer, &(int){4}));
	print(CALL(getsockopt, fd, SOL_IP, IP_RECVTTL, buffer, &(int){4}));
}

static void showName(int call, int fd) {
	struct sockaddr_in6 name = {0};
	int length = sizeof name;
	syscall(call, fd, &name, &length);
	printf("%d %d %s\n", length, name.sin6_family, inet_ntop(AF_INET6, &name.sin6_addr, buffer, 99));
}

// loopback6 binds a port of ::1.
static void loopback6(int port) {
	struct sockaddr_in6 name = {AF_INET6, htons(port), 0, in6addr_loopback};
	print(CALL(bind, socket(AF_INET6, SOCK_STREAM, 0), &name, sizeof name));
}

// six uses IPv4 through sockets of IPv6.
static void six(void) {
	struct sockaddr_in6 name = {AF_INET6};
	int both = socket(AF_INET6, SOCK_STREAM, 0);
	SHOW(setsockopt, both, SOL_IPV6, IPV6_V6ONLY, &(int){0}, 4);
	if (SHOW(bind, both, &name, sizeof name) < 0) return;
	SHOW(setsockopt, both, SOL_IPV6, IPV6_V6ONLY, &(int){1}, 4);
	SHOW(listen, both, 8);
	showName(SYS_getsockname, both);
	CALL(getsockname, both, &name, &(int){sizeof name});
	place = (struct sockaddr_in){AF_INET, name.sin6_port, {htonl(INADDR_LOOPBACK)}};
	SHOW(bind, socket(AF_INET, SOCK_STREAM, 0), &place, sizeof place);
	SHOW(connect, socket(AF_INET, SOCK_STREAM, 0), &place, sizeof place);
	showName(SYS_getpeername, accept(both, 0, 0));

	int client = socket(AF_INET6, SOCK_STREAM, 0);
	inet_pton(AF_INET6, "::ffff:127.0.0.1", &name.sin6_addr);
	SHOW(setsockopt, client, SOL_IPV6, IPV6_V6ONLY, &(int){0}, 4);
	SHOW(connect, client, &place, sizeof place);
	SHOW(connect, client, &name, sizeof name);
	showName(SYS_getsockname, client);

	int only = socket(AF_INET6, SOCK_STREAM, 0);
	int four = bound(SOCK_STREAM);
	name = (struct sockaddr_in6){AF_INET6, place.sin_port};
	SHOW(setsockopt, only, SOL_IPV6, IPV6_V6ONLY, &(int){1}, 4);
	SHOW(bind, only, &name, sizeof name);
	SHOW(listen, only, 8);
	SHOW(connect, socket(AF_INET, SOCK_STREAM, 0), &place, sizeof place);
	SHOW(listen, four, 8);
	SHOW(connect, socket(AF_INET, SOCK_STREAM, 0), &place, sizeof place);
}

// directory fills a new directory, and empties it while it reads it in small parts. It returns a hash of the order.
static unsigned directory(const char *name) {
	mkdir(name, 0700);
	int fd = open(name, O_RDONLY);
	for (int i = 0; i < 50; i++) {
		sprintf(buffer, "%d", i);
		mkdirat(fd, buffer, 0700);
	}
	SHOW(getdents64, fd, buffer, 8);
	unsigned order = 0;
	int count = 0;
	for (long n; (n = CALL(getdents64, fd, buffer, 100)) > 0;) {
		for (struct dirent64 *e = (void *)buffer; (char *)e < buffer + n; e = (void *)e + e->d_reclen) {
			order = 31 * order + atoi(e->d_name);
			count++;
			unlinkat(fd, e->d_name, AT_REMOVEDIR);
		}
	}
	show("names", count);
	lseek(fd, 0, SEEK_SET);
	SHOW(getdents64, fd, buffer, 100);
	return order;
}

// modified prints the time of a file. It makes a missing one, after five seconds.
static void modified(const char *name) {
	struct stat s;
	if (access(name, F_OK) != 0) {
		sleep(5);
		creat(name, 0600);
	}
	stat(name, &s);
	print(s.st_mtime);
}

static void catchOverrun(int signal, siginfo_t *info, void *context) { caught = info->si_overrun; }

// overruns lets timers expire while their signal waits.
static void overruns(void) {
	int id, other;
	siginfo_t info;
	sigset_t wanted;
	sigemptyset(&wanted);
	sigaddset(&wanted, SIGRTMIN);
	mask(SIG_BLOCK, SIGRTMIN);
	CALL(timer_create, CLOCK_REALTIME, &(struct sigevent){.sigev_signo = SIGRTMIN}, &id);
	CALL(timer_create, CLOCK_REALTIME, &(struct sigevent){.sigev_signo = SIGRTMIN}, &other);

	// The first should have begun ten and a half hours ago. The second has a signal of its own in the queue.
	CALL(timer_settime, id, TIMER_ABSTIME, (&(struct itimerspec){{3600}, {time(0) - 37800}}));
	CALL(timer_settime, other, 0, (&(struct itimerspec){.it_value = {0, 1000000}}));
	nanosleep(&moment, 0);
	SHOW(timer_getoverrun, id);
	int sum = 0;
	for (int i = 0; i < 2; i++) {
		SHOW(rt_sigtimedwait, &wanted, &info, &(struct timespec){60}, 8);
		sum += info.si_overrun;
	}
	show("overruns", sum);
	SHOW(timer_getoverrun, id);
	SHOW(timer_getoverrun, other);

	// No SA_RESETHAND: Linux resets the handler before it blocks the signal (get_signal and signal_delivered in kernel/signal.c). If the
	// timer expired between the two, its signal would end the probe.
	sigaction(SIGRTMIN, &(struct sigaction){.sa_sigaction = catchOverrun, .sa_flags = SA_SIGINFO}, 0);
	CALL(timer_settime, id, 0, (&(struct itimerspec){{0, 1000000}, {0, 1000000}}));
	SHOW(timer_getoverrun, id);
	nanosleep(&moment, 0);
	CALL(rt_sigsuspend, &(long){0}, 8);
	HOLDS(caught >= 10 && caught == CALL(timer_getoverrun, id));

	CALL(timer_delete, id);
	CALL(timer_delete, other);
	signal(SIGRTMIN, SIG_IGN);
}

// lookups has the calls at which the supervisor only looks for a missing file of /proc.
static void lookups(void) {
	SHOW(access, "/proc/self/stat", R_OK);
	SHOW(faccessat, AT_FDCWD, "/proc/nothing", F_OK);
	SHOW(faccessat2, 999, "a", F_OK);
	SHOW(open, 8, O_RDONLY);
}

// entrypoint does what the image of Elasticsearch does at its start.
static void entrypoint(void) {
	unsigned long allow = 0x7fff000000000006, program[] = {1, (long)&allow}; // BPF_RET of SECCOMP_RET_ALLOW, and a struct sock_fprog
	print(CALL(chroot, "/"));
	print(CALL(chroot, "/work"));
	print(CALL(prctl, PR_SET_SECCOMP, 2, 0));
	print(CALL(prctl, PR_SET_SECCOMP, 2, program));
}

// walkProc prints the files below a directory that are empty, or that are listed but missing. It leaves out the processes.
static void walkProc(const char *name) {
	DIR *dir = opendir(name);
	for (struct dirent *e; dir && (e = readdir(dir));) {
		char path[999];
		snprintf(path, sizeof path, "%s/%s", name, e->d_name);
		if (e->d_type == DT_DIR && e->d_name[0] > '9') walkProc(path);
		if (e->d_type != DT_REG || strncmp(path, "/proc/sys/", 10) == 0) continue; // many settings are empty on Linux too

		int fd = open(path, O_RDONLY);
		if (fd < 0 ? errno == ENOENT : read(fd, buffer, 99) == 0) puts(path);
		close(fd);
	}
}

// missing looks in several ways for files that each Linux has.
static void missing(void) {
	struct stat s;
	print(CALL(open, "/proc/zoneinfo", O_RDONLY));
	print(CALL(openat, open("/proc/self", O_RDONLY), "mountstats", O_RDONLY));
	print(CALL(access, "/proc/thread-self/personality", R_OK));
	chdir("/proc");
	print(CALL(stat, "net/protocols", &s));
}

// remembered reads in a child what its parent has set.
static void remembered(void) {
	if (fork() != 0) return reap();

	cpu_set_t cores;
	sched_getaffinity(0, sizeof cores, &cores);
	int first = 0;
	while (!CPU_ISSET(first, &cores)) first++;
	CPU_ZERO(&cores);
	CPU_SET(first, &cores);
	SHOW(sched_setaffinity, 0, sizeof cores, &cores);
	SHOW(setpriority, PRIO_PROCESS, 0, 99);
	SHOW(ioprio_set, 1, 0, 2 << 13 | 7); // the lowest of IOPRIO_CLASS_BE
	SHOW(sched_setscheduler, 0, SCHED_BATCH, &(int){0});
	if (fork() != 0) {
		reap();
		_exit(0);
	}

	sched_getaffinity(0, sizeof cores, &cores);
	show("cores", CPU_COUNT(&cores));
	SHOW(getpriority, PRIO_PROCESS, getppid());
	SHOW(ioprio_get, 1, 0);
	SHOW(sched_getscheduler, 0);
	_exit(0);
}

static void *work(void *used) {
	while (now(CLOCK_THREAD_CPUTIME_ID) < 1000000) {}
	*(long *)used = now(CLOCK_THREAD_CPUTIME_ID);
	return 0;
}

// ownTime checks that the CPU time of one thread counts for its process, and not for another thread.
static void ownTime(void) {
	pthread_t thread;
	long used;
	pthread_create(&thread, 0, work, &used);
	pthread_join(thread, 0);

	clockid_t own;
	struct rusage usage;
	pthread_getcpuclockid(pthread_self(), &own);
	getrusage(RUSAGE_THREAD, &usage);
	long byName = now(CLOCK_THREAD_CPUTIME_ID), byID = now(own), byUsage = usage.ru_utime.tv_sec * 1000000000 + usage.ru_utime.tv_usec * 1000;
	long rest = now(CLOCK_PROCESS_CPUTIME_ID) - used;
	HOLDS(byName <= rest);
	HOLDS(byID <= rest);
	HOLDS(byUsage <= rest);
}

static long lockByte(int fd, int place) { return CALL(fcntl, fd, F_SETLKW, (&(struct flock){F_WRLCK, SEEK_SET, place, 1})); }

// deadlock lets two processes wait for each other, of which one must fail. It then waits long for a lock whose holder waits for none.
static void deadlock(void) {
	int fd = open("locked", O_RDWR | O_CREAT, 0600), locked[2], status;
	pipe(locked);
	lockByte(fd, 0);
	if (fork() == 0) {
		lockByte(fd, 1);
		write(locked[1], "x", 1);
		_exit(lockByte(fd, 0) == -EDEADLK);
	}
	read(locked[0], buffer, 1);
	int failed = lockByte(fd, 1) == -EDEADLK;
	fcntl(fd, F_SETLK, &(struct flock){F_UNLCK});
	wait(&status);
	show("deadlocks", failed + WEXITSTATUS(status));

	lockByte(fd, 0);
	if (fork() == 0) _exit(-lockByte(fd, 0));
	nanosleep(&(struct timespec){0, 100000000}, 0);
	close(fd);
	reap();
}

// connection returns the two ends of one, and their listener.
static int connection(int *client, int *server) {
	int listener = bound(SOCK_STREAM);
	listen(listener, 8);
	*client = socket(AF_INET, SOCK_STREAM, 0);
	connect(*client, (void *)&place, size);
	*server = accept(listener, 0, 0);
	return listener;
}

// besideGaps makes the calls of gaps in the cases that the supervisor covers.
static void besideGaps(void) {
	int client, server, count, set = semget(IPC_PRIVATE, 2, 0600);
	connection(&client, &server);
	SHOW(ioctl, client, TIOCOUTQ, &count);
	write(client, "hello", 5);
	SHOW(recvfrom, server, buffer, 5, MSG_PEEK | MSG_WAITALL);
	SHOW(recvfrom, server, 0, 3, MSG_TRUNC);
	SHOW(read, server, buffer, 9);
	SHOW(recvfrom, bound(SOCK_DGRAM), buffer, 9, MSG_ERRQUEUE);

	SHOW(semop, set, (&(struct sembuf){0, -1, IPC_NOWAIT}), 1);
	SHOW(semtimedop, set, ((struct sembuf[]){{0, 1, IPC_NOWAIT}, {1, -1}}), 2, &moment);
	semctl(set, 0, IPC_RMID);

	long timex[26] = {0xa001}; // ADJ_OFFSET_SS_READ
	HOLDS(CALL(adjtimex, timex) >= 0);

	handle(SIGTSTP, 0);
	raise(SIGTSTP);
	show("caught", caught);
}

// gaps makes calls in cases that the supervisor does not cover.
static void gaps(void) {
	int id, client, server, count;
	CALL(timer_create, CLOCK_PROCESS_CPUTIME_ID, 0, &id);
	mask(SIG_BLOCK, SIGALRM);
	for (int i = 0; i < 2; i++) {
		CALL(timer_create, CLOCK_MONOTONIC, 0, &id);
		CALL(timer_settime, id, 0, (&(struct itimerspec){{0, 5000000}, {0, 1000000}}));
	}
	nanosleep(&moment, 0);
	CALL(signalfd4, -1, &(long){1 << (SIGALRM - 1)}, 8);
	nanosleep(&moment, 0);

	if (fork() == 0) raise(SIGTSTP);
	nanosleep(&moment, 0);

	CALL(sched_setscheduler, 0, SCHED_FIFO, &(int){1});
	CALL(setpriority, PRIO_PGRP, 0, 5);
	CALL(semop, semget(IPC_PRIVATE, 2, 0600), ((struct sembuf[]){{0, 0, IPC_NOWAIT}, {1, -1}}), 2);
	open("/dev/ptmx", O_RDWR);

	int listener = connection(&client, &server);
	fcntl(client, F_SETOWN, getpid());
	write(client, "x", 1);
	ioctl(client, TIOCOUTQ, &count);
	recv(server, buffer, 2, MSG_PEEK | MSG_WAITALL);
	shutdown(listener, SHUT_RD);
	listen(listener, 8);

	int datagrams = bound(SOCK_DGRAM);
	setsockopt(datagrams, SOL_IP, IP_RECVERR, &(int){1}, 4);
	recv(datagrams, buffer, 9, MSG_ERRQUEUE);
}

// fileUser changes the user for files as root, and then tries it as another user.
static void fileUser(void) {
	print(CALL(setfsuid, 7));
	print(CALL(setfsuid, -1));
	CALL(setuid, 8);
	print(CALL(setfsuid, 7));
	print(CALL(setfsuid, -1));
}
