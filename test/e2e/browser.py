"""Drives Debian's Chromium for the tests of the web UI."""
import os
import subprocess
import tempfile
import time

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.chrome.options import Options
from selenium.webdriver.chrome.service import Service

from cluster import wait_until
from tree import ROOT

# Inter is the system's font, as in the designs.
FONTS = '<?xml version="1.0"?><!DOCTYPE fontconfig SYSTEM "fonts.dtd"><fontconfig><include>/etc/fonts/fonts.conf</include>%s</fontconfig>' % "".join(
    f'<match target="pattern"><test name="family"><string>{name}</string></test>'
    '<edit name="family" mode="prepend" binding="strong"><string>Inter</string></edit></match>' for name in ("system-ui", "sans", "sans-serif"))
FLAGS = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars", "--force-color-profile=srgb",
         "--no-first-run", "--disable-background-networking", "--disable-component-update"]
PAUSE_S = 0.2  # between looks at a page
MOST_PIXELS = 3000  # height of a screenshot


class Browser:
    """One Chromium. find() and the like wait until what they want is there."""

    def __init__(self, base="", flags=()):
        self.base = base
        self.files = tempfile.TemporaryDirectory(prefix="chromium-", ignore_cleanup_errors=True)  # it leaves some behind
        fonts = open(f"{self.files.name}/fonts.conf", "w", encoding="utf-8")
        with fonts:
            fonts.write(FONTS)
        options = Options()
        options.binary_location = "/usr/bin/chromium"
        for flag in [*FLAGS, *flags]:
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        service = Service("/usr/bin/chromedriver", env=dict(os.environ, FONTCONFIG_FILE=fonts.name, TMPDIR=self.files.name))
        self.driver = webdriver.Chrome(service=service, options=options)
        self.size(1440, 900)
        self.dark(False)

    def close(self):
        self.driver.quit()
        self.files.cleanup()

    def size(self, width, height=900):
        self.width = width
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500})

    def dark(self, on):
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia",
                                    {"features": [{"name": "prefers-color-scheme", "value": "dark" if on else "light"},
                                                  {"name": "prefers-reduced-motion", "value": "reduce"}]})

    def open(self, path, text=None):
        """Opens a page, and waits until it shows the text."""
        self.driver.get(self.base + path)
        if text:
            self.wait(text)

    def js(self, script, *args):
        return self.driver.execute_script(script, *args)

    def text(self):
        return self.js("return document.body.innerText")

    def wait(self, text, seconds=60):
        try:
            wait_until(lambda: text in self.text(), seconds, PAUSE_S, what=repr(text))
        except AssertionError as e:
            raise AssertionError(f"{e}; the page says:\n{self.text()[:2000]}") from None

    def wait_all(self, *texts):
        for text in texts:
            self.wait(text)

    def wait_gone(self, text, seconds=60):
        wait_until(lambda: text not in self.text(), seconds, PAUSE_S, what=f"{text!r} is gone")

    def find(self, css, seconds=60):
        return wait_until(lambda: next(iter(self.driver.find_elements(By.CSS_SELECTOR, css)), None), seconds, what=css)

    def press(self, name, within="main, dialog[open], .drawer"):
        """Presses the button or link whose words begin with the name. In a dialog, only its own."""
        script = """const all = [...(document.querySelector('dialog[open]') ?? document).querySelectorAll('button, a, summary')];
                    return all.find(e => e.innerText.trim().startsWith(arguments[0]) && !e.disabled && e.offsetParent !== null) ?? null"""

        def click():
            try:
                e = self.js(script, name)
                return e is not None and (e.click() or True)
            except StaleElementReferenceException:
                return False
        wait_until(click, what=f"a button {name!r}")

    def confirm(self):
        """Presses the main button of the dialog once that works, and types what the dialog demands."""
        def click():
            if typed := self.js("return document.querySelector('dialog label code')?.innerText"):
                self.type("dialog input[name=confirm]", typed)
            button = self.find("dialog .foot button:last-child")
            return button.is_enabled() and (button.click() or True)
        wait_until(click, 60, PAUSE_S, what="the dialog can be confirmed")

    def log_in(self, user, password):
        """Sends the login form, which must be open."""
        self.type(".login [name=username]", user or Keys.DELETE)
        self.type(".login [name=password]", password + Keys.ENTER)

    def type(self, css, text):
        """Replaces what is in a field, as a person does."""
        self.find(css).send_keys(Keys.CONTROL + "a" + Keys.NULL + text)

    def errors(self):
        """What the browser's console has to say since the last call."""
        return [e["message"] for e in self.driver.get_log("browser")]

    def too_wide(self):
        return self.js("return document.documentElement.scrollWidth") > self.width

    def screenshot(self, path):
        """The whole page as a PNG."""
        height = self.js("return document.documentElement.scrollHeight")
        self.size(self.width, min(max(height, 900), MOST_PIXELS))
        time.sleep(0.3)  # what fades has done so
        os.makedirs(os.path.dirname(path), exist_ok=True)
        self.driver.save_screenshot(path)
        self.size(self.width)


def axe_source():
    """`make deps-test` downloads axe-core, since tests have no network."""
    with open(f"{ROOT}/build/axe-core/package/axe.min.js", encoding="utf-8") as f:
        return f.read()


def violations(browser, axe, rules=None):
    """What axe-core finds on the present page, a line each. rules: only these."""
    if not browser.js("return !!window.axe"):
        browser.js(axe)
    run = "const done = arguments[1]; axe.run(arguments[0]).then(r => done(r.violations), e => done([{id: String(e), nodes: []}]))"
    result = browser.driver.execute_async_script(run, {"runOnly": rules} if rules else {})
    return [f"{v['id']}: {n['target']} {n.get('failureSummary', '')[:300]}" for v in result for n in v["nodes"][:3]] + [v["id"] for v in result if not v["nodes"]]


def library(*names):
    """The modules of admin/ui/lib as one script that defines `lib`, to be called by js()."""
    source = "".join(f'export * as {name.replace("-", "_")} from "./admin/ui/lib/{name}";' for name in names)
    return subprocess.run(["esbuild", "--bundle", "--format=iife", "--global-name=lib", "--footer:js=window.lib = lib"], input=source, text=True,
                          check=True, stdout=subprocess.PIPE, env=dict(os.environ, NODE_PATH="/usr/share/nodejs")).stdout
