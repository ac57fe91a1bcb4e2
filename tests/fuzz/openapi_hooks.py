"""Adapts Schemathesis to requests that wait, and to responses that stay open."""

import json
import os
import re
import secrets

import requests
import schemathesis
from schemathesis.core.failures import AcceptedNegativeData
from schemathesis.openapi.checks import RejectedPositiveData

STREAM = "application/x-ndjson"
WAIT_MS_MAX = 2 ** 31 - 1


def send(method, path, headers=None, **options):
    return requests.request(method, os.environ["RINGLOCK_URL"] + path, timeout=60,
                            headers={"Authorization": os.environ["RINGLOCK_AUTHORIZATION"], **(headers or {})}, **options)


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


def is_positive_number(value):
    if isinstance(value, list) and value:
        value = value[0]  # The server reads the first of several query parameters.
    return bool(re.fullmatch("[0-9]+", str(value))) and 0 < int(value) < 2 ** 64


def use_real_session(case, after_response):
    """A random id names no session, so a valid one is replaced. The session has an event, so no poll waits."""
    secret = str((case.headers or {}).get("Ringlock-Secret"))
    if not (is_positive_number((case.path_parameters or {}).get("id")) and re.fullmatch("[0-9a-fA-F]{32}", secret)):
        return
    if is_positive_number((case.query or {}).get("after")):
        case.query["after"] = 0
    opened = send("POST", "/v1/sessions").json()
    path, headers = f"/v1/sessions/{opened['id']}", {"Ringlock-Secret": opened["secret"]}
    locks = [{"op": "lock", "lock": lock, "name": opened["secret"]} for lock in (2, 1)]
    send("POST", f"{path}/operations", headers, json={"operations": [*locks, {"op": "release", "lock": 2}]})
    if "/barriers/" in case.path and is_positive_number(number := case.path_parameters.get("lock")):
        # A read of an unused number would wait. So an odd number becomes that of an arrival, and an even one that of a lock.
        arrival = {"op": "arrive", "lock": 3, "name": opened["secret"], "parties": 1, "value": "a"}
        send("POST", f"{path}/operations", headers, json={"operations": [arrival]})
        case.path_parameters["lock"] = 3 if int(number) % 2 else 1
    case.path_parameters["id"] = int(opened["id"])
    case.headers.update(headers)
    after_response.append(lambda *_, **__: send("DELETE", path, headers).close())


@schemathesis.hook
def before_call(context, case, kwargs):
    after_response = [end_stream]
    kwargs["hooks"] = {"response": after_response}

    # Nobody else arrives at a barrier, so a valid time-out is shortened.
    if case.path == "/v1/barriers" and isinstance(case.body, dict):
        wait = case.body.get("wait_ms")
        if wait is None or (isinstance(wait, int | float) and 50 < wait <= WAIT_MS_MAX and wait % 1 == 0):
            case.body["wait_ms"] = 50

    if case.path.startswith("/v1/sessions"):
        use_real_session(case, after_response)
        return

    # A random id names no hold, so the ids of even length get one.
    hold_id = str((case.path_parameters or {}).get("id", ""))
    if hold_id and len(hold_id) % 2 == 0:
        hold = send("POST", "/v1/locks", json={"name": secrets.token_hex(), "id": hold_id}, stream=True)
        after_response.append(lambda *_, **__: end_stream(hold))


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """Accepts the responses that a schema cannot predict."""
    if isinstance(failure, AcceptedNegativeData):
        # An invalid operation fails alone, and an empty query parameter counts as absent.
        if case.path.endswith("/operations"):
            return response.status_code != 413 and '"error":"invalid"' not in response.text
        return (case.query or {}).get("after") != ""
    if not isinstance(failure, RejectedPositiveData):
        return True
    if response.status_code == 410:
        return "{id}" not in case.path
    if response.status_code == 422:
        return case.path != "/v1/sessions"

    # The server's limits count bytes, but maxLength counts characters.
    limits = {"name": 255, "lockspace": 64, "label": 64, "value": 256 if case.path == "/v1/barriers" else 64}
    fields = case.body if isinstance(case.body, dict) else case.query or {}
    if sum(map(bool, (fields.get("mode") == "shared", fields.get("slots"), fields.get("once")))) > 1:
        return False  # These fields exclude each other.
    return not any(len(text := fields.get(key) or "") <= limit < len(text.encode()) for key, limit in limits.items())
