"""Raft's election with pre-vote over UDP, with one optional bug for each fault of the suite.

toy_raft.py BUG PORT OTHER_PORTS

The tests start hundreds of these servers. Importing `socket`, `random` or `pathlib` would double
the time that each start takes.
"""

# ruff: noqa: T201
import _socket
import os
import sys
import time

TIMEOUT_S, STORED_TERM = 0.25, "term"
bug, port, others = sys.argv[1:]


class Server:
    def __init__(self):
        self.link = _socket.socket(type=_socket.SOCK_DGRAM)
        self.link.bind(("127.0.0.1", int(port)))
        # The term is the size of a file, so that a kill cannot leave half a number.
        has_data = os.path.exists(STORED_TERM) and bug != "forgets-term"
        self.term = os.path.getsize(STORED_TERM) if has_data else 0
        self.role, self.heard_s, self.followed = "follower", 0.0, None
        self.started_s = time.monotonic()
        self.restart_timer()
        if has_data and bug == "campaigns-at-restart":
            self.campaign()

    def restart_timer(self):
        factor = 4 if bug == "times-out-late" else 1
        fraction = int.from_bytes(os.urandom(2)) / 2**16
        self.due_s = time.monotonic() + factor * TIMEOUT_S * (1 + fraction)

    def send(self, kind, ports=others):
        for peer in str(ports).split(","):
            self.link.sendto(f"{kind} {self.term}".encode(), ("127.0.0.1", int(peer)))

    def enter(self, term, role):
        self.term, self.role = term, role
        with open(STORED_TERM, "a", encoding="utf-8") as file:
            file.truncate(term)
        self.restart_timer()

    def campaign(self):
        self.enter(self.term + 1, "candidate")
        self.send("ask")

    def time_out(self):
        if self.role == "leader":
            self.send("heartbeat")
            self.due_s = time.monotonic() + TIMEOUT_S / 8
        elif bug == "skips-pre-vote":
            self.campaign()
        else:
            self.enter(self.term, "pre-candidate")
            self.send("pre-ask")

    def receive(self, kind, term, sender):
        is_new, now_s = term > self.term, time.monotonic()
        is_stale = is_new and self.term and not self.followed and kind != "heartbeat"
        if bug == "stale-voter-sulks" and is_stale and now_s < self.started_s + 8 * TIMEOUT_S:
            return
        if is_new:
            assert not (self.role == "leader" and bug == "crashes-if-deposed")
            self.enter(term, "follower")
        if term < self.term:
            self.send("refusal", sender)
        elif kind == "heartbeat":
            if self.followed != term:
                print("follows")
            self.role, self.heard_s, self.followed = "follower", now_s, term
            self.restart_timer()
        elif kind == "pre-ask" and self.role != "leader" and now_s > self.heard_s + TIMEOUT_S:
            self.send("pre-vote", sender)
        elif kind == "ask" and is_new:
            self.send("vote", sender)
        elif kind == "pre-vote" and self.role == "pre-candidate":
            self.campaign()
        elif kind == "vote" and self.role == "candidate":  # Two of three votes are a majority.
            print("leads", term)
            self.role, self.due_s, self.followed = "leader", 0.0, term


server = Server()
while True:
    server.link.settimeout(max(0.001, server.due_s - time.monotonic()))
    try:
        message, (_, sender) = server.link.recvfrom(99)
    except TimeoutError:
        server.time_out()
    else:
        server.receive(message.split()[0].decode(), int(message.split()[1]), sender)
