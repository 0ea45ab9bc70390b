"""Lists of the API, which arrive in pages."""

from collections.abc import Callable, Iterator
from typing import Any, Generic, TypeVar

Item = TypeVar("Item")


class Page(Generic[Item]):
    """Page of a list, with its `items` and the cursor `next`. Iterating yields its items, and then those of all later pages."""

    def __init__(self, fetch: Callable[[str | None], Any], cursor: str | None) -> None:
        answer = fetch(cursor)
        self._fetch = fetch
        self.items: list[Item] = answer["items"]
        self.next: str | None = answer.get("next")

    def __iter__(self) -> Iterator[Item]:
        page = self
        yield from page.items
        while page.next is not None:
            page = Page(self._fetch, page.next)
            yield from page.items

    def __bool__(self) -> bool:
        return bool(self.items) or self.next is not None

    def __repr__(self) -> str:
        return f"Page(items={self.items!r}, next={self.next!r})"
