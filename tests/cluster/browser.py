"""A browser without a window for tests of pages: Debian's chromium, driven by its selenium (tools/install-deps --ci)."""

import base64
import os
import shutil
import tempfile

from harness import require_modules, require_programs, wait_until

FLAGS = ("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync")
PICTURES = "RINGLOCK_PICTURES"  # Names the folder for pictures; without it none are kept.

# Text that is over other text, or beyond the edges of the page.
OVERLAPS = """
const boxes = [];
const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
while (walker.nextNode()) {
  const node = walker.currentNode, parent = node.parentElement;
  if (!node.data.trim() || parent.closest("script, noscript, title, style, option") || !parent.checkVisibility()) continue;
  const range = document.createRange();
  range.selectNodeContents(node);
  for (const box of range.getClientRects()) boxes.push({ node, text: node.data.trim(), box });
}
const found = boxes.filter(({ box }) => box.left < -1 || box.right > document.documentElement.clientWidth + 1)
  .map(({ text }) => `${text} is beyond the edge`);
boxes.forEach(({ node, text, box }, at) => boxes.slice(at + 1).forEach((other) => {
  if (other.node === node) return;
  const wide = Math.min(box.right, other.box.right) - Math.max(box.left, other.box.left);
  const high = Math.min(box.bottom, other.box.bottom) - Math.max(box.top, other.box.top);
  if (wide > 1 && high > 3) found.push(`${text} and ${other.text} are over each other`);
}));
return found;
"""


def require():
    """Raises Unavailable unless a browser can be started."""
    require_programs("chromium", "chromedriver")
    require_modules("selenium")


class Browser:
    """Ends with its `with`. Call require() first."""

    def __enter__(self):
        from selenium import webdriver
        from selenium.webdriver.chrome.service import Service

        self.folder = tempfile.mkdtemp(prefix="ringlock-browser-")
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in (*FLAGS, f"--user-data-dir={self.folder}", *(["--no-sandbox"] if os.geteuid() == 0 else [])):
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        return self

    def __exit__(self, *_):
        self.driver.quit()
        shutil.rmtree(self.folder, ignore_errors=True)

    def open(self, address, width=1440, height=900, dark=False):
        """A path, or the address of a server of ours."""
        self.resize(width, height, dark)
        self.driver.get(f"file://{os.path.abspath(address)}" if "://" not in address else address)

    def resize(self, width, height=900, dark=False):
        self.tell("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)
        self.tell("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])
        self.settle()

    def settle(self):
        """Until all that is waiting to be painted is painted."""
        self.driver.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")

    def tell(self, command, **arguments):
        return self.driver.execute_cdp_cmd(command, arguments)

    def run(self, script, *arguments):
        """What a script returns that runs in the page."""
        return self.driver.execute_script(script, *arguments)

    def text(self, selector):
        """Of all such elements that are shown."""
        return self.run("return [...document.querySelectorAll(arguments[0])].filter((one) => one.checkVisibility())"
                        ".map((one) => one.innerText).join('\\n')", selector)

    def wait_for(self, script, what):
        wait_until(lambda: self.run(script), what)

    def press(self, *keys):
        """With names of the standard, such as ArrowLeft; for the element that has the focus."""
        for key in keys:
            text = {"text": key} if len(key) == 1 else {}
            self.tell("Input.dispatchKeyEvent", type="keyDown", key=key, **text)
            self.tell("Input.dispatchKeyEvent", type="keyUp", key=key)
        self.settle()

    def point(self, x, y):
        self.tell("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
        self.settle()

    def tap(self, x, y):
        self.tell("Input.dispatchTouchEvent", type="touchStart", touchPoints=[{"x": x, "y": y}])
        self.tell("Input.dispatchTouchEvent", type="touchEnd", touchPoints=[])
        self.settle()

    def overlaps(self):
        return self.run(OVERLAPS)

    def errors(self):
        """What the console has said since it was asked last."""
        return [entry["message"] for entry in self.driver.get_log("browser")]

    def picture(self, name):
        """Of the whole page, if somebody wants to see it."""
        folder = os.environ.get(PICTURES)
        if not folder:
            return
        os.makedirs(folder, exist_ok=True)
        width, height = self.run("return [innerWidth, document.documentElement.scrollHeight]")
        answer = self.tell("Page.captureScreenshot", captureBeyondViewport=True,
                           clip={"x": 0, "y": 0, "width": width, "height": height, "scale": 1})
        with open(os.path.join(folder, f"{name}.png"), "wb") as file:
            file.write(base64.b64decode(answer["data"]))
