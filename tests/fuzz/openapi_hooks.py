"""Adapts Schemathesis to requests that wait, and to responses that stay open."""

import json
import os
import secrets

import requests
import schemathesis
from schemathesis.openapi.checks import RejectedPositiveData

STREAM = "application/x-ndjson"
WAIT_MS_MAX = 2 ** 31 - 1


def send(method, path, **options):
    return requests.request(method, os.environ["RINGLOCK_URL"] + path, timeout=60,
                            headers={"Authorization": os.environ["RINGLOCK_AUTHORIZATION"]}, **options)


def end_stream(response, **_):
    """Cuts a stream after its first event, and releases its lock so that no later request has to wait."""
    if response.headers.get("Content-Type") != STREAM:
        return
    response._content = next(lines := response.iter_lines())
    event = json.loads(response.content)
    if event.get("event") == "granted":
        send("DELETE", f"/v1/holds/{event['id']}").raise_for_status()
    lines.close()
    response.close()


@schemathesis.deserializer(STREAM)
def first_event(context, response):
    return json.loads(response.content)


@schemathesis.hook
def before_call(context, case, kwargs):
    after_response = [end_stream]
    kwargs["hooks"] = {"response": after_response}

    # Nobody else arrives at a barrier, so a valid time-out is shortened.
    if case.path == "/v1/barriers" and isinstance(case.body, dict):
        wait = case.body.get("wait_ms")
        if wait is None or (isinstance(wait, int | float) and 50 < wait <= WAIT_MS_MAX and wait % 1 == 0):
            case.body["wait_ms"] = 50

    # A random id names no hold, so the ids of even length get one.
    hold_id = str((case.path_parameters or {}).get("id", ""))
    if hold_id and len(hold_id) % 2 == 0:
        hold = send("POST", "/v1/locks", json={"name": secrets.token_hex(), "id": hold_id}, stream=True)
        after_response.append(lambda *_, **__: end_stream(hold))


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """Accepts the two refusals of valid requests that a schema cannot predict."""
    if not isinstance(failure, RejectedPositiveData):
        return True
    if response.status_code == 410:
        return "{id}" not in case.path

    # The server's limits count bytes, but maxLength counts characters.
    limits = {"name": 255, "lockspace": 64, "value": 256 if case.path == "/v1/barriers" else 64}
    fields = case.body if isinstance(case.body, dict) else case.query or {}
    return not any(len(text := fields.get(key) or "") <= limit < len(text.encode()) for key, limit in limits.items())
