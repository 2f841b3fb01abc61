// The cases of the probe for Linux AIO. The probe includes this file.
#include <linux/aio_abi.h>
#include <sys/eventfd.h>
#include <sys/uio.h>

static aio_context_t context;

// request submits one request, and prints the result of its event.
static void request(const char *what, struct iocb cb) {
	struct io_event event;
	cb.aio_data = 7;
	if (show(what, CALL(io_submit, context, 1, &(struct iocb *){&cb})) != 1) return;

	SHOW(io_getevents, context, 1, 1, &event);
	HOLDS(event.data == 7 && event.obj == (long)&cb && event.res2 == 0);
	show("result", event.res);
}

#define REQUEST(opcode, fd, ...) request(#opcode "(" #fd ", " #__VA_ARGS__ ")", \
	(struct iocb){.aio_lio_opcode = IOCB_CMD_##opcode, .aio_fildes = fd, __VA_ARGS__})
#define DATA(address, size) .aio_buf = (long)(address), .aio_nbytes = size

static void aioTransfers(int fd) {
	char head[3] = {0}, tail[9] = {0};
	struct iovec out[] = {{"ab", 2}, {"cd", 2}}, in[] = {{head, 2}, {tail, 8}};
	REQUEST(PWRITE, fd, DATA("012345", 6));
	REQUEST(PWRITEV, fd, DATA(out, 2), .aio_offset = 1, .aio_rw_flags = RWF_DSYNC);
	REQUEST(PWRITE, fd, DATA("z", 1), .aio_rw_flags = RWF_APPEND);
	REQUEST(PWRITE, fd, DATA("", 0));
	REQUEST(FSYNC, fd);
	REQUEST(FDSYNC, fd);
	REQUEST(PREADV, fd, DATA(in, 2));
	printf("%s %s\n", head, tail);
	REQUEST(PREAD, fd, DATA(buffer, 9), .aio_offset = 99);
	SHOW(lseek, fd, 0, SEEK_CUR);
}

static void aioErrors(int fd) {
	int readOnly = open("aio", O_RDONLY);
	REQUEST(PWRITE, readOnly, DATA("x", 1));
	REQUEST(PWRITE, 999, DATA("x", 1));
	REQUEST(PWRITE, fd, DATA("x", 1), .aio_offset = -1);
	REQUEST(PWRITE, fd, DATA("x", 1), .aio_reserved2 = 1);
	REQUEST(PWRITE, fd, DATA("x", 1), .aio_rw_flags = 1 << 30);
	REQUEST(PWRITE, fd, DATA("x", 1), .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = fd);
	REQUEST(PREAD, fd, DATA(8, 1));
	REQUEST(FSYNC, fd, DATA("x", 1));
	REQUEST(NOOP, fd);
	SHOW(io_submit, context, 1, 8);
	SHOW(io_submit, context, -1, 0);
	SHOW(io_submit, context, 0, 0);
	close(readOnly);
}

// aioWaits submits two good requests before a bad one, and waits for them in each way.
static void aioWaits(int fd) {
	struct io_event events[4];
	long count = 0, more;
	int notified = eventfd(0, 0);
	struct iocb good = {.aio_lio_opcode = IOCB_CMD_FSYNC, .aio_fildes = fd, .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = notified};
	struct iocb second = good, bad = {.aio_fildes = 999};

	SHOW(io_getevents, context, 0, 4, events);
	SHOW(io_getevents, context, 1, 4, events, &moment);
	SHOW(io_getevents, context, 2, 1, events);
	SHOW(io_submit, context, 3, ((struct iocb *[]){&good, &second, &bad}));
	SHOW(io_cancel, context, &good, events);
	while (count < 2 && read(notified, &more, 8) == 8) count += more;
	show("notified", count);
	SHOW(io_getevents, context, 1, 1, events);
	SHOW(io_getevents, context, 2, 4, events, &moment);

	handle(SIGUSR1, SA_RESTART);
	int child = nag();
	SHOW(io_getevents, context, 1, 1, events);
	kill(child, SIGKILL);
	reap();

	SHOW(io_submit, context, 1, &(struct iocb *){&good});
	SHOW(io_destroy, context);
	SHOW(poll, (&(struct pollfd){notified, POLLIN}), 1, 60000);
	close(notified);
}

static void aio(void) {
	int fd = open("aio", O_RDWR | O_CREAT, 0600);
	SHOW(io_setup, 0, &context);
	SHOW(io_setup, 4, &context);
	SHOW(io_setup, 4, &context);
	HOLDS(((unsigned *)context)[2] == ((unsigned *)context)[3]); // libaio reads the head and the tail of the ring
	if (fork() == 0) _exit(-CALL(io_destroy, context));
	reap();

	aioTransfers(fd);
	aioErrors(fd);
	aioWaits(fd);
	SHOW(io_destroy, context);
	close(fd);
	unlink("aio");
}
