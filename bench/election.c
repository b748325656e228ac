/* Raft's leader election as a scalar event loop in C, for comparison by speed.py. Five servers
 * start, and a trial ends when one of them is elected.
 *
 *     cc -O3 election.c -o election && ./election 1000000
 *
 * prints the CPU time in seconds and the mean time to a leader in ms. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { SERVERS = 5, MESSAGES_MAX = 4096, NS_PER_MS = 1000000 };
enum kind { REQUEST, GRANTED, REFUSED };

/* A message is one integer, so that the heap compares and moves it in a single step. From the top,
 * it has the time of arrival in ns (44 bits), the term (12), the kind (2), sender and receiver (3
 * each). */
static uint64_t heap[MESSAGES_MAX];
static int waiting;
static uint64_t state = 1;

static uint64_t uniform_ns(uint64_t low_ms, uint64_t high_ms) {
    state += 0x9E3779B97F4A7C15ULL; /* SplitMix64 */
    uint64_t x = (state ^ state >> 30) * 0xBF58476D1CE4E5B9ULL;
    x = (x ^ x >> 27) * 0x94D049BB133111EBULL;
    return low_ms * NS_PER_MS + ((x >> 32) * ((high_ms - low_ms) * NS_PER_MS) >> 32);
}

static void send(uint64_t now, enum kind kind, int from, int to, int term) {
    uint64_t sent = (now + uniform_ns(1, 5)) << 20 | (uint64_t)(term << 8 | kind << 6 | from << 3 | to);
    int i = waiting++;
    if (waiting > MESSAGES_MAX) abort();
    for (; i > 0 && heap[(i - 1) / 2] > sent; i = (i - 1) / 2) heap[i] = heap[(i - 1) / 2];
    heap[i] = sent;
}

static uint64_t receive(void) {
    uint64_t first = heap[0], last = heap[--waiting];
    int i = 0, child;
    while ((child = 2 * i + 1) < waiting) {
        child += heap[child + 1] < heap[child]; /* At the end, that is `last` itself. */
        if (heap[child] >= last) break;
        heap[i] = heap[child];
        i = child;
    }
    heap[i] = last;
    return first;
}

static uint64_t elect(void) {
    int term[SERVERS] = {0}, voted[SERVERS] = {0}, votes[SERVERS] = {0};
    uint64_t deadline[SERVERS];
    waiting = 0;
    for (int i = 0; i < SERVERS; i++) deadline[i] = uniform_ns(150, 300);
    for (;;) {
        int next = 0;
        for (int i = 1; i < SERVERS; i++)
            if (deadline[i] < deadline[next]) next = i;
        if (!waiting || deadline[next] < heap[0] >> 20) {
            uint64_t now = deadline[next];
            term[next]++;
            voted[next] = 1;
            votes[next] = 1;
            deadline[next] = now + uniform_ns(150, 300);
            for (int i = 0; i < SERVERS; i++)
                if (i != next) send(now, REQUEST, next, i, term[next]);
            continue;
        }
        uint64_t message = receive(), now = message >> 20;
        int its_term = message >> 8 & 4095, kind = message >> 6 & 3;
        int from = message >> 3 & 7, me = message & 7;
        if (its_term > term[me]) {
            term[me] = its_term;
            voted[me] = 0;
            votes[me] = 0;
        }
        if (kind == REQUEST) {
            int granted = its_term == term[me] && !voted[me];
            if (granted) {
                voted[me] = 1;
                deadline[me] = now + uniform_ns(150, 300);
            }
            send(now, granted ? GRANTED : REFUSED, me, from, term[me]);
        } else if (kind == GRANTED && its_term == term[me] && ++votes[me] > SERVERS / 2) {
            return now;
        }
    }
}

int main(int count, char **arguments) {
    long trials = count > 1 ? atol(arguments[1]) : 1000000;
    double total = 0;
    for (long i = 0; i < trials; i++) total += (double)elect() / NS_PER_MS;
    printf("%.6f %.3f\n", (double)clock() / CLOCKS_PER_SEC, total / (double)trials);
    return 0;
}
