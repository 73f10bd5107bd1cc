"""MkDocs hooks that make a site of the repository's pages, as they are and where they are.

The site has README.md, everything below docs/, and whatever those link to. Its navigation is that of docs/README.md,
so a new page needs no entry here.
"""

import logging
import posixpath
import re
import shlex
from html import escape, unescape
from pathlib import Path

from mkdocs.structure.files import File

ROOT = Path(__file__).resolve().parents[2]
CONTENTS = "docs/README.md"
LINK = re.compile(r"\[([^\[\]]*)\]\(([^)\s#:]+)(#[^)\s]*)?\)")
MARKER = re.compile(r"(-|\d\d?\.) ")
CODE = re.compile(r"<code>(\$ .*?)</code></pre>", re.DOTALL)
DIAGRAM = re.compile(r"^```text$(?=[^`]*(?:-->|--\+))", re.MULTILINE)
IMAGES = (".png", ".svg")

# Pages that docs/README.md does not list go to the first section whose folder they are in.
OTHER_SECTIONS = {"docs/reference/": "Exact rules", "docs/format/": "File formats", "bench/": "Measurements", "": "More"}

# The browser enforces this, also against what the theme's script would fetch.
POLICY = "default-src 'self' 'unsafe-inline' data:"
FOREIGN = re.compile(r"<(?:script|img|link|iframe)\b[^>]*\b(?:src|href)=[\"']?((?:https?:)?//[^\"'\s>]*)")

log = logging.getLogger("mkdocs.hooks.pages")


def read(path):
    return (ROOT / path).read_text(encoding="utf-8")


def resolve(page, link):
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), link))


def is_source(path):
    """Reports whether a file is shown as a listing, since a browser would only download it."""
    return (ROOT / path).is_file() and not path.endswith((".md", *IMAGES))


def reachable():
    """Returns the paths of all files of the site, in the order in which they are found."""
    found = ["README.md"] + sorted(p.relative_to(ROOT).as_posix() for p in (ROOT / "docs").rglob("*.md"))
    for page in found:  # grows meanwhile
        if not page.endswith(".md"):
            continue
        for _, link, _ in LINK.findall(read(page)):
            path = resolve(page, link)
            if path not in found and (ROOT / path).is_file():
                found.append(path)
    return found


def navigation(pages):
    """Makes a section of each heading of docs/README.md, with the first link of each row or item below it."""
    sections = {}
    listed = {"README.md", CONTENTS}
    entries = []
    for line in read(CONTENTS).splitlines():
        if line.startswith("## "):
            entries = sections.setdefault(line[3:], [])
        link = LINK.search(line) if line.startswith(("|", "- ")) else None
        if link and (path := resolve(CONTENTS, link[2])) in pages and path not in listed:
            entries.append({link[1]: path})
            listed.add(path)

    for folder, title in OTHER_SECTIONS.items():
        rest = [page for page in pages if page.startswith(folder) and page not in listed]
        sections.setdefault(title, []).extend(rest)
        listed.update(rest)

    first = [{"Overview": "README.md"}, {"All pages": CONTENTS}]
    return first + [{title: entries} for title, entries in sections.items() if entries]


def listing(path):
    language = posixpath.splitext(path)[1].lstrip(".") or "text"
    return f"---\nsearch: {{exclude: true}}\n---\n# {path}\n\n`````{language}\n{read(path).rstrip()}\n`````\n"


def indent_lists(markdown):
    """Indents the rest of each list item by four. Code hosts take the width of its marker, and MkDocs does not."""
    lines = []
    width = 0  # of the marker of the item that is open
    paragraphs = False  # that item has several, so the next one needs an empty line before it
    fenced = False
    for line in markdown.split("\n"):
        if line.startswith("```"):
            fenced = not fenced

        if width and line.startswith(" " * width):
            line = " " * (4 - width) + line
            paragraphs = paragraphs or not lines[-1]
        elif line and not fenced:
            marker = MARKER.match(line)
            width = marker.end() if marker else 0
            if marker and paragraphs:
                lines.append("")
            paragraphs = False
        elif line:
            width = 0
        lines.append(line)
    return "\n".join(lines)


def on_files(files, config):
    paths = reachable()
    for path in paths:
        if is_source(path):
            page = File.generated(config, path + ".md", content=listing(path))
            page.inclusion = page.inclusion.NOT_IN_NAV
            files.append(page)
        else:
            files.append(File(path, str(ROOT), config.site_dir, config.use_directory_urls))

    config.nav = navigation([path for path in paths if path.endswith(".md")])
    return files


def on_page_markdown(markdown, page, **_):
    """Leads a link to a source file to its listing. A link to a folder becomes its text. Diagrams get a class."""

    def adapt(link):
        path = resolve(page.file.src_uri, link[2])
        if (ROOT / path).is_dir():
            return link[1]
        if is_source(path):
            return f"[{link[1]}]({link[2]}.md)"
        return link[0]

    if page.file.generated_by:
        return markdown

    markdown = DIAGRAM.sub("```{.text .diagram}", indent_lists(markdown))
    return LINK.sub(adapt, markdown)


def goes_on(command: str) -> bool:
    """Reports whether a shell would wait for a further line of a command."""
    try:
        shlex.split(command, comments=True)
    except ValueError:  # an open quote, or a backslash at the end
        return True
    return command.rstrip().endswith(("|", "&&"))


def commands(transcript: str) -> list[str]:
    """Returns the commands of a terminal's transcript, without their prompts and their output."""
    found: list[str] = []
    for line in transcript.splitlines():
        if found and goes_on(found[-1]):
            found[-1] += "\n" + line
        elif line.startswith("$ "):
            found.append(line.removeprefix("$ "))
    return found


def on_page_content(html: str, **_: object) -> str:
    """Gives the copy button of a transcript only its commands, in the attribute that the theme reads."""

    def mark(block: re.Match[str]) -> str:
        copied = "\n".join(commands(unescape(block[1])))
        return f'<code data-copy="{escape(copied)}">{block[1]}</code></pre>'

    return CODE.sub(mark, html)


def on_post_page(html, page, **_):
    for address in FOREIGN.findall(html):
        log.warning("%s loads %s from another host", page.file.src_uri, address)
    return html.replace("<head>", f'<head><meta http-equiv="Content-Security-Policy" content="{POLICY}">', 1)
