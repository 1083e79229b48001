"""Makes a checkpoint run edited source, without a change to any file.

The edited text is compiled, so a replay does what the project would do with that text. Each function object gets the
new code in place, since routers, decorators and queues hold references to it.

Invariants
----------
- A function gets new code only if its loader compiles its file to exactly the code that it has.
- The new code has the former line numbers, so that its stacks still match the files.
"""

import ast
from collections.abc import Iterable, Iterator
from importlib.machinery import SourceFileLoader
from types import CodeType, FunctionType, ModuleType

from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.patching.functions import code_within, functions_of
from fencepost.web.data.edits import Edit, EditedFile, edited_files
from fencepost.web.data.obstacles import NotExamined


def apply_edits(edits: Iterable[Edit]) -> None:
    """Edit the modules that are loaded, and those that a replay will import."""
    modules = {file.path: _edit_functions(file) for file in edited_files(edits)}
    exec_module = SourceFileLoader.exec_module

    def exec_edited_module(loader: SourceFileLoader, module: ModuleType) -> None:
        if loader.path in modules:
            exec(modules[loader.path], vars(module))  # noqa: S102 - this is what a loader does
        else:
            exec_module(loader, module)

    if modules:  # a patch of `get_code` would miss the loader of --fencepost-changed, which overrides that
        patch_permanently(SourceFileLoader, "exec_module", exec_edited_module)


def _edit_functions(file: EditedFile) -> CodeType:
    """Replace the code of the functions that exist already, and return that of the whole module."""
    before = ast.parse(file.before)
    after = ast.parse(file.after)
    _inline_new_decorators(before, after)
    _renumber(after, file.origins)
    known = set(map(ast.dump, before.body))
    imports = [each for each in after.body if isinstance(each, ast.ImportFrom) and ast.dump(each) not in known]
    module = _compile(after.body, file)
    new_code = list(_edited_within(module, file))
    for function in functions_of(file.path):
        if _is_edited(function.__code__, file):
            old_code = list(_edited_within(_compile_as_loaded(function, file), file))
            if function.__code__ not in old_code or len(old_code) != len(new_code):
                raise NotExamined(f"runs code of {function.__qualname__} that differs from its source")
            exec(_compile(imports, file), function.__globals__)  # noqa: S102 - the imports of the edits
            patch_permanently(function, "__code__", new_code[old_code.index(function.__code__)])
    return module


def _compile_as_loaded(function: FunctionType, file: EditedFile) -> CodeType:
    """Compile the unedited file as the module of a function was compiled. --fencepost-changed adds marks to it."""
    loader = function.__globals__.get("__loader__")
    if isinstance(loader, SourceFileLoader):
        return loader.source_to_code(file.before.encode(), file.path)
    return _compile(ast.parse(file.before).body, file)


def _compile(statements: Iterable[ast.stmt], file: EditedFile) -> CodeType:
    return compile(ast.Module(list(statements), []), file.path, "exec", dont_inherit=True)


def _edited_within(code: CodeType, file: EditedFile) -> Iterator[CodeType]:
    return (each for each in code_within(code) if _is_edited(each, file))


def _is_edited(code: CodeType, file: EditedFile) -> bool:
    """Return whether this is an edited function, or defines one."""
    prefix = f"{code.co_qualname}."
    return any(f"{name}.".startswith(prefix) for name in file.functions)


def _inline_new_decorators(before: ast.AST, after: ast.AST) -> None:
    """Turn a new innermost ``@manager`` into ``with manager():``, which is how a ``ContextDecorator`` is defined."""
    functions = ([each for each in ast.walk(tree) if isinstance(each, ast.FunctionDef)] for tree in (before, after))
    for old, new in zip(*functions, strict=True):
        if len(new.decorator_list) > len(old.decorator_list):
            manager = ast.Call(new.decorator_list.pop(), [], [])
            new.body = [ast.With([ast.withitem(manager)], new.body)]
    ast.fix_missing_locations(after)


def _renumber(tree: ast.AST, origins: list[int]) -> None:
    for node in ast.walk(tree):
        place = vars(node)
        if "lineno" in place:
            place.update({name: origins[place[name] - 1] for name in ("lineno", "end_lineno")})
            place.update(col_offset=0, end_col_offset=0)
