"""Colors the Markdown of an explanation without changing a character, so that code can be copied from a terminal."""

from collections.abc import Iterable
from typing import assert_never

from rich.syntax import Syntax
from rich.text import Text

from fencepost.findings.explain.document import Block, Code, Heading

THEME = "ansi_dark"  # uses the palette of the terminal, and leaves the background alone
INLINE_CODE = r"`[^`]+`"


def highlighted_lines(blocks: Iterable[Block]) -> list[Text]:
    text = Text("\n\n").join(_highlight(block) for block in blocks)
    return list(text.split("\n"))


def _highlight(block: Block) -> Text:
    match block:
        case Heading():
            return Text.styled(str(block), "bold")
        case Code(code, language):
            highlighted = Syntax(code, language, theme=THEME).highlight(code)
            highlighted.rstrip()
            return Text.assemble((f"```{language}\n", "dim"), highlighted, ("\n```", "dim"))
        case str():
            prose = Text(block)
            prose.highlight_regex(INLINE_CODE, "cyan")
            return prose
        case _:
            assert_never(block)
