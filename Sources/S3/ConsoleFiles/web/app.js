// Signs the user in, and shows the view that the address names.
import { bucketsView } from "./buckets.js";
import { folderView } from "./folder.js";
import { objectView } from "./object.js";
import { accessKey, signIn, signOut } from "./s3.js";
import { cancelAll, isUploading, uploadDropped } from "./transfers.js";
import { button, dialog, field, h, place, problem, refresh, shown, textInput, trail } from "./ui.js";

const main = document.querySelector("main");
const account = document.getElementById("account");
const dropHint = document.getElementById("drop");
let loading = new AbortController();

function signInView() {
  const id = textInput({ id: "access-key", autocomplete: "username" });
  const secret = textInput({ id: "secret-key", type: "password", autocomplete: "current-password" });
  const failure = h("div", {});
  const submit = h("button", { className: "primary" }, "Sign in");
  const onsubmit = async event => {
    event.preventDefault();
    submit.disabled = true;
    try {
      await signIn(id.value.trim(), secret.value.trim());
      await show(true);
    } catch (error) {
      failure.replaceChildren(problem(error));
    }
    submit.disabled = false;
  };
  return [h("form", { id: "sign-in", onsubmit },
    h("h1", {}, "Sign in"), h("p", {}, "Use an S3 key. Its secret stays in this tab, and is never sent."),
    field("Access key", id), field("Secret key", secret), failure, submit)];
}

/** Renders the present address. A view that is still loading is given up. */
async function show(hasMoved) {
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  const here = place();
  const view = !accessKey() ? signInView : !here.bucket ? bucketsView : here.isFolder ? folderView : objectView;
  main.setAttribute("aria-busy", "true");
  let content;
  try {
    content = await view(here, signal);
  } catch (error) {
    content = [here.bucket && trail(here.bucket, here.path), problem(error, button("Try again", refresh))];
  }
  if (signal.aborted) return;
  const focused = main.contains(document.activeElement) && document.activeElement.id;
  main.replaceChildren(...content.filter(Boolean));
  main.removeAttribute("aria-busy");
  account.hidden = !accessKey();
  account.firstChild.textContent = accessKey() ?? "";
  document.title = `${main.querySelector("h1")?.textContent ?? "Error"} – weed`;
  if (hasMoved) scrollTo(0, history.state?.top ?? 0);
  if (document.activeElement === document.body || hasMoved) {
    ((focused && document.getElementById(focused)) || main.querySelector("h1[tabindex], input"))?.focus({ preventScroll: true });
  }
}

async function leave() {
  await cancelAll();
  signOut();
  location.replace("/");
}

document.getElementById("sign-out").onclick = () => {
  if (!isUploading()) return leave();
  return dialog("Sign out", h("p", {}, "This cancels your uploads."), { label: "Sign out", action: leave, isDangerous: true });
};

// The browser would restore the position before the view has loaded.
history.scrollRestoration = "manual";
main.addEventListener("click", event => {
  if (event.target instanceof Element && event.target.closest("a")) history.replaceState({ top: scrollY }, "");
});
addEventListener("hashchange", () => show(true));
addEventListener("refresh", () => show(false));
// The browser may have kept this page from before a sign-out.
addEventListener("pageshow", event => event.persisted && location.reload());

// A file that is dropped anywhere else must not replace the page.
const takesFiles = event => Boolean(accessKey()) && place().isFolder && event.dataTransfer.types.includes("Files");
addEventListener("dragover", event => {
  event.preventDefault();
  dropHint.hidden = !takesFiles(event);
  event.dataTransfer.dropEffect = dropHint.hidden ? "none" : "copy";
  dropHint.replaceChildren(h("span", {}, "Drop to upload to ", shown(`${place().bucket}/${place().path}`)));
});
addEventListener("dragleave", event => { if (!event.relatedTarget) dropHint.hidden = true; });
addEventListener("drop", event => {
  event.preventDefault();
  dropHint.hidden = true;
  if (takesFiles(event)) uploadDropped(place(), event.dataTransfer.items);
});

show(true);
