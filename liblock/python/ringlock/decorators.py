"""Wraps a function in a lock, and refuses one whose work would run after the lock has been released."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import functools
import inspect
import typing
from collections import abc

Function = typing.TypeVar("Function", bound=typing.Callable[..., typing.Any])


def decorate(function: Function, wrapper: typing.Callable[..., object], async_wrapper: typing.Callable[..., object]) -> Function:
    """Returns the wrapper that fits the function. The wrappers must use call() and call_async().

    Only the result shows what another decorator does with a generator or coroutine: it may return it, or run it to its end."""
    if not callable(function) or _is_generator_function(function):
        raise TypeError("a lock can decorate only a function that does its work before it returns; "
                        "in a generator, use a `with` statement")
    return typing.cast(Function, functools.wraps(function)(async_wrapper if _is_async(function) else wrapper))


def call(function: Function, /, *arguments: object, **options: object) -> object:
    result = function(*arguments, **options)
    if _is_unfinished(function, result) or (inspect.isawaitable(result) and not asyncio.isfuture(result)):
        _refuse(function, result)
    return result


async def call_async(function: Function, /, *arguments: object, **options: object) -> object:
    """Unlike call(), this accepts objects that merely support `await`, as many connection pools and database rows do."""
    result = await function(*arguments, **options)
    if _is_unfinished(function, result):
        _refuse(function, result)
    return result


def _without_partials(function: typing.Any) -> typing.Any:
    while isinstance(function, (functools.partial, staticmethod)):
        function = function.func if isinstance(function, functools.partial) else function.__func__
    return function


def _forms_of(function: object) -> tuple[object, ...]:
    target = _without_partials(function)
    return function, target, type(target).__call__


def _is_async(function: object) -> bool:
    return any(map(inspect.iscoroutinefunction, _forms_of(function)))


def _is_generator_function(function: object) -> bool:
    return any(inspect.isgeneratorfunction(form) or inspect.isasyncgenfunction(form) for form in _forms_of(function))


def _is_unfinished(function: object, result: object) -> bool:
    if isinstance(result, (asyncio.Future, concurrent.futures.Future)):
        return not result.done()
    if isinstance(result, (abc.Coroutine, abc.Generator, abc.AsyncGenerator, contextlib._GeneratorContextManager,
                           contextlib._AsyncGeneratorContextManager)):
        return True
    # An iterator or a context manager, such as a file, is an ordinary result unless it stands for a wrapped generator.
    is_lazy = isinstance(result, (abc.Iterator, abc.AsyncIterator, contextlib.AbstractContextManager,
                                  contextlib.AbstractAsyncContextManager))
    return is_lazy and _is_generator_function(inspect.unwrap(_without_partials(function)))


def _refuse(function: object, result: object) -> typing.NoReturn:
    if isinstance(result, (asyncio.Future, concurrent.futures.Future)):
        result.cancel()
    elif isinstance(result, (abc.Coroutine, abc.Generator)):
        result.close()
    raise TypeError(f"{getattr(function, '__qualname__', function)} returned an object of type {type(result).__name__}, whose "
                    "work would run after the lock has been released; put the lock's decorator directly above the `async def`, "
                    "or use a `with` statement around the work")
