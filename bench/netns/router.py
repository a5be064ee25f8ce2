"""A process that forwards IPv4 packets between TUN devices, with delay, rate limits and loss.

This replaces netem, which many kernels lack. Each host has a full-duplex uplink with a drop-tail queue in each direction.
Settings and counters are in shared memory. Packets can be TCP segmentation offload (TSO) batches, which makes fast links cheap.
"""

import ctypes
import heapq
import itertools
import mmap
import os
import random
import select
import struct
import sys
import time

# `struct virtio_net_hdr` precedes each packet.
VIRTIO_HEADER_BYTES = 10
# The TSO segment size, the IP version and header length, the protocol, the last byte of the destination, and the TCP data offset.
HEADERS = struct.Struct("=4xH4xB8xB9xB12xB")
IPV4_WITHOUT_OPTIONS, IP_HEADER_BYTES, TCP = 0x45, 20, 6
PACKET_BYTES_MAX = VIRTIO_HEADER_BYTES + 65535


class Uplink(ctypes.Structure):
    """A rate of 0 is unlimited. The counters cover the packets that are delivered to the host."""

    _fields_ = [
        ("bytes_per_second", ctypes.c_double),
        ("queue_seconds", ctypes.c_double),
        ("loss", ctypes.c_double),
        ("ip_bytes", ctypes.c_uint64),
        ("payload_bytes", ctypes.c_uint64),
    ]


def map_uplinks(descriptor: int, count: int) -> list[Uplink]:
    size = ctypes.sizeof(Uplink)
    os.ftruncate(descriptor, count * size)
    memory = mmap.mmap(descriptor, count * size)
    return [Uplink.from_buffer(memory, index * size) for index in range(count)]


class Queue:
    """One direction of an uplink."""

    def __init__(self, uplink: Uplink, seed: int) -> None:
        self._uplink, self._random, self._idle_at = uplink, random.Random(seed), 0.0

    def transmit(self, now: float, size: int) -> float | None:
        """Returns when the packet has left the queue, or None if it is dropped."""
        uplink = self._uplink
        if uplink.loss and self._random.random() < uplink.loss:
            return None
        if not uplink.bytes_per_second:
            return now
        if self._idle_at - now > uplink.queue_seconds:
            return None
        self._idle_at = max(self._idle_at, now) + size / float(uplink.bytes_per_second)
        return self._idle_at


def inspect(packet: bytes) -> tuple[int, int, int] | None:
    """Returns the destination's index, the IP bytes after segmentation, and the payload bytes of a TCP packet."""
    if len(packet) < HEADERS.size:
        return None
    segment_bytes, version, protocol, destination, offset = HEADERS.unpack_from(packet)
    if (version, protocol) != (IPV4_WITHOUT_OPTIONS, TCP):
        return None
    headers = IP_HEADER_BYTES + 4 * (offset >> 4)
    payload = len(packet) - VIRTIO_HEADER_BYTES - headers
    segments = -(-payload // segment_bytes) if segment_bytes else 1
    return destination - 1, payload + segments * headers, payload


def forward(devices: list[int], uplinks: list[Uplink], delay_seconds: float) -> None:
    """Runs until standard input is closed."""
    outgoing = {device: Queue(uplinks[index], 2 * index) for index, device in enumerate(devices)}
    incoming = [Queue(uplink, 2 * index + 1) for index, uplink in enumerate(uplinks)]
    in_flight: list[tuple[float, int, bytes, tuple[int, int, int]]] = []
    sequence, watched = itertools.count(), [0, *devices]
    while True:
        timeout = max(0, in_flight[0][0] - time.monotonic()) if in_flight else None
        readable = select.select(watched, [], [], timeout)[0]
        if 0 in readable:
            return
        now = time.monotonic()
        for device in readable:
            packet = os.read(device, PACKET_BYTES_MAX)
            summary = inspect(packet)
            if not summary or not 0 <= summary[0] < len(devices):
                continue
            target, size, _ = summary
            if (sent := outgoing[device].transmit(now, size)) and (received := incoming[target].transmit(sent, size)):
                heapq.heappush(in_flight, (received + delay_seconds, next(sequence), packet, summary))
        while in_flight and in_flight[0][0] <= now:
            _, _, packet, (target, size, payload) = heapq.heappop(in_flight)
            uplinks[target].ip_bytes += size
            uplinks[target].payload_bytes += payload
            os.write(devices[target], packet)


if __name__ == "__main__":
    shared, *tunnels = map(int, sys.argv[2:])
    forward(tunnels, map_uplinks(shared, len(tunnels)), float(sys.argv[1]))
