// Preloaded into every node to route its connections and to delay its syncs. See preload.rs.
#define _DEFAULT_SOURCE
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

constexpr long STEP_MS = 10;

static long sync_delay_ms() {
    const char *path = getenv("TORTURE_SYNC_DELAY_FILE");
    FILE *file = path ? fopen(path, "re") : nullptr;
    long delay = 0;
    if (file) {
        if (fscanf(file, "%ld", &delay) != 1) delay = 0;
        fclose(file);
    }
    return delay;
}

// The delay is read again at every step, so that healing releases syncs that are already waiting.
static int delayed(long call, int fd) {
    for (long waited = 0; waited < sync_delay_ms(); waited += STEP_MS) usleep(STEP_MS * 1000);
    return syscall(call, fd);
}

int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }

// TORTURE_ROUTES is "NODE_PORT:PROXY_PORT NODE_PORT:PROXY_PORT ...".
static unsigned short route(unsigned short port) {
    const char *rest = getenv("TORTURE_ROUTES");
    unsigned short node, proxy;
    for (int used; rest && sscanf(rest, "%hu:%hu%n", &node, &proxy, &used) == 2; rest += used)
        if (node == port) return proxy;
    return port;
}

int connect(int fd, const struct sockaddr *address, socklen_t length) {
    struct sockaddr_in routed;
    if (length != sizeof routed || address->sa_family != AF_INET) return syscall(SYS_connect, fd, address, length);
    routed = *(const struct sockaddr_in *)address;
    routed.sin_port = htons(route(ntohs(routed.sin_port)));
    return syscall(SYS_connect, fd, &routed, length);
}
