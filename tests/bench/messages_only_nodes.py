"""Runs the servers of messages_only/, which show how fast a replicated lock service could be on this machine."""

import os
import socket

from local_cluster.addresses import reserve_ports
from nodes import Nodes


class AcknowledgingToAll(Nodes):
    recipients = "all"

    def __init__(self, build: str, folder: str, count: int, _profile: str, seed: int) -> None:
        super().__init__(build, folder, count, seed)

    def prepare(self) -> None:
        self.ports = dict(zip(self.ids, map(str, reserve_ports(len(self.ids)))))

    def command(self, node: int) -> list[str]:
        return [os.path.join(self.build, "tests", "bench", "messages_only_node"), self.recipients, self.address(node),
                self.ports[node], *(self.ports[other] for other in self.ids if other != node)]

    def address(self, node: int) -> str:
        return os.path.join(self.folder, f"{node}.sock")

    def answers(self, node: int) -> bool:
        with socket.socket(socket.AF_UNIX) as stream:
            return stream.connect_ex(self.address(node)) == 0


class AcknowledgingToSender(AcknowledgingToAll):
    recipients = "sender"
