"""cachecontrol 0.15: SeparateBodyFileCache, written and read in the same way as by the cache controller."""

from cachecontrol.caches import SeparateBodyFileCache


def open(path: str) -> SeparateBodyFileCache:
    return SeparateBodyFileCache(path)


def save(cache: SeparateBodyFileCache, page: str) -> None:
    cache.set("url", f"headers of {page}".encode())
    cache.set_body("url", page.encode())


def load(cache: SeparateBodyFileCache) -> tuple[bytes, bytes] | None:
    headers, body = cache.get("url"), cache.get_body("url")
    return headers and body and (headers, body.read())
