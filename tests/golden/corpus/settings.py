"""The file is read, and then overwritten in place."""

import json
import os


class Settings:
    def __init__(self, path):
        self.path = path

    def all(self):
        if not os.path.exists(self.path):
            return {}
        with open(self.path) as file:
            return json.load(file)

    def set(self, name, value):
        settings = self.all() | {name: value}
        with open(self.path, "w") as file:
            json.dump(settings, file)
