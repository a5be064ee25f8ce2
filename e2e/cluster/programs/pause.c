/* The first process of every pod: holds its namespaces, reaps what others leave, ends when told. */
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static void end(int) {
    _exit(0);
}

static void reap(int) {
    while (waitpid(-1, nullptr, WNOHANG) > 0) {
    }
}

int main() {
    signal(SIGINT, end);
    signal(SIGTERM, end);
    signal(SIGCHLD, reap);
    for (;;) {
        pause();
    }
}
