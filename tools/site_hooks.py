"""MkDocs hooks that make a site of pages that are written to be read in the repository."""

import pathlib
import posixpath
import re
from typing import Any

from markdown_it import MarkdownIt

LINK = re.compile(r"\[([^\]]*)\]\(([^)#\s]+)[^)]*\)")


def on_config(config: Any) -> None:
    """Takes the navigation from the lists in docs/README.md, and makes the same anchors as GitHub."""
    index = pathlib.Path(config.docs_dir, "README.md").read_text(encoding="utf-8")
    config.nav = [{"Contents": "README.md"}]
    for section in index.split("\n## ")[1:]:
        links = re.findall(f"^- {LINK.pattern}", section, re.M)
        config.nav.append({section.partition("\n")[0]: [{title: path} for title, path in links]})

    config.mdx_configs["toc"]["slugify"] = lambda text, dash: re.sub(r"[^\w -]", "", text.lower()).replace(" ", dash)


def indent_lists(markdown: str) -> str:
    """MkDocs requires four spaces before the later blocks of a list item, and a blank line after them."""
    original = markdown.split("\n")
    lines = original.copy()
    for token in MarkdownIt().parse(markdown):
        if token.type == "list_item_open" and token.map:
            start, end = token.map
            padding = " " * (4 - len(f"{token.info}{token.markup} "))
            lines[start + 1 : end] = [padding + line for line in lines[start + 1 : end]]
            if "" in original[start:end]:
                lines[end - 1] += "\n"
    return "\n".join(lines)


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """The site has only docs/, so a link to another file of the repository becomes that file's path."""

    def replace(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page.file.src_uri), link[2]))
        return link[0] if path.startswith("docs/") else f"{link[1]} (`{path}` in the source)"

    return indent_lists(LINK.sub(replace, markdown))
