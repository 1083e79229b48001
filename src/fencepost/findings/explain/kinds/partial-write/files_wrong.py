from pathlib import Path


def open(path):
    return Path(path)


def load(file):
    return file.read_text() if file.exists() else None


def save(file, text=("draft", "final")):
    file.write_text(text)
