"""Asks a standard fence agent for its options and their defaults."""

import dataclasses
import re
import subprocess
from xml.etree import ElementTree

from .entry import Device, Metadata, normal_name
from .fence_agent import AgentError

# A home-made script may fence on any action that it does not know, so only these programs are asked.
STANDARD_AGENT = re.compile(r"/usr/sbin/fence_[\w-]+")


def parse_metadata(text: bytes) -> Metadata:
    root = ElementTree.fromstring(text)
    defaults = {}
    for parameter in root.iterfind("parameters/parameter"):
        content = parameter.find("content")
        defaults[normal_name(parameter.get("name", ""))] = None if content is None else content.get("default")
    return Metadata(defaults, root.find("actions/action[@name='on'][@automatic='1']") is not None)


def with_metadata(device: Device, timeout: float) -> Device:
    """Raises AgentError if a standard agent does not describe itself. The agent gets none of the entry's options."""
    if not STANDARD_AGENT.fullmatch(device.program):
        return device
    try:
        ended = subprocess.run([device.program], input=b"action=metadata\n", capture_output=True, timeout=timeout, check=True)
        return dataclasses.replace(device, metadata=parse_metadata(ended.stdout))
    except (OSError, subprocess.SubprocessError, ElementTree.ParseError):
        raise AgentError(f"{device.program} did not answer the action metadata, so its options were not checked") from None
