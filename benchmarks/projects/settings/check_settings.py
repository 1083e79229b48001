from settings import Settings


def open(path):
    return Settings(path)


def set(settings, name: str, value: int):
    settings.set(name, value)


def all(settings):
    return settings.all()
