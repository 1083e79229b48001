"""hyperopt 0.3: a search that saves its trials to a file, so that it can resume after an interruption."""

from hyperopt import fmin, hp, rand

ALONE = True


def open(path: str) -> str:
    return path


def search(path: str, evaluations: int) -> None:
    space = hp.uniform("x", -1, 1)
    fmin(abs, space, rand.suggest, evaluations, trials_save_file=path, verbose=False, show_progressbar=False)
