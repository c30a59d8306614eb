extension Page {
    /// The style sheet, with light and dark themes and a text contrast of at least 4.5:1.
    ///
    /// On small screens, each table row becomes a card with labelled cells.
    static let style: HTML = """
        :root{color-scheme:light dark;--back:#f7f9f8;--card:#fff;--text:#1a211e;--soft:#55605b;--line:#d9e0dc;
        --accent:#0f6b57;--bad:#b3261e;--warn:#855000}
        @media(prefers-color-scheme:dark){:root{--back:#131716;--card:#1c2220;--text:#e2e9e5;--soft:#9daaa4;
        --line:#353f3b;--accent:#6bcab2;--bad:#ff9d93;--warn:#f0bd68}}
        *{box-sizing:border-box}[hidden]{display:none!important}
        body{margin:0 auto;max-width:76rem;padding:0 1.25rem 2rem;background:var(--back);color:var(--text);
        font:1rem/1.5 system-ui,sans-serif;overflow-wrap:break-word}
        header,nav,form{display:flex;flex-wrap:wrap;gap:.25rem 1rem;align-items:baseline}
        header{justify-content:space-between;margin:.75rem 0 1.25rem}
        header,footer,.since,dt,label,output,thead,nav,small,#events time{color:var(--soft)}
        p,ul,ol,dl,dd{margin:0;padding:0}footer p{margin:.75rem 0}
        h1{font-size:1.5rem;line-height:1.25;margin:0}h2{font-size:1.15rem;margin:1.75rem 0 .5rem}
        summary{cursor:pointer;color:var(--soft);font-size:.925rem;padding:.3rem 0}
        summary h2{display:inline;font-size:1rem;color:var(--text)}details[open]{margin-bottom:1rem}
        #events{margin-bottom:1.25rem}#buckets .bar{max-width:8rem;margin-left:auto}
        a{color:var(--accent)}:focus-visible{outline:2px solid var(--accent);outline-offset:2px}
        .verdict{border-left:.375rem solid var(--accent);padding:.5rem 1rem;margin:.5rem 0}
        .verdict ul{list-style:none}.verdict :is(p,ul){margin-top:.4rem}.faults{font-weight:600}
        .attention{border-color:var(--warn)}.unreadable,.atRisk,.unwritable{border-color:var(--bad)}
        .troubles{list-style:none}.troubles>li{background:var(--card);border:1px solid var(--line);
        border-left:.375rem solid var(--line);border-radius:.25rem;padding:.75rem 1rem;margin:.75rem 0}
        .troubles>.attention{border-left-color:var(--warn)}
        .troubles>:is(.unreadable,.atRisk,.unwritable){border-left-color:var(--bad)}
        .troubles h2{margin:0;font-size:1.05rem}.troubles ul{margin:.5rem 0 .5rem 1.1rem}.remedy{margin-top:.5rem}
        code{font:.9em ui-monospace,monospace;background:var(--back);border:1px solid var(--line);border-radius:.2rem;
        padding:.1em .35em;user-select:all}
        dl{display:grid;grid-template-columns:repeat(auto-fit,minmax(9.5rem,1fr));gap:1rem;margin:1.5rem 0}
        dt{font-size:.85rem}dd{font-size:1.25rem}
        table{border-collapse:collapse;width:100%;font-size:.925rem}
        th,td{text-align:left;vertical-align:top;font-weight:400;padding:.45rem .75rem .45rem 0;
        border-bottom:1px solid var(--line)}
        thead th{white-space:nowrap}thead a{color:inherit}thead [aria-sort] a{color:var(--accent)}
        .number,dd{font-variant-numeric:tabular-nums}.number{text-align:right;white-space:nowrap}
        .number+:not(.number){padding-left:1rem}
        .bar{display:flex;width:100%;min-width:6rem;height:.4rem;margin-top:.2rem;background:var(--line);
        border-radius:.2rem;overflow:hidden}.bar i{background:var(--accent)}.full i{background:var(--bad)}
        .bar .waste{background:repeating-linear-gradient(135deg,var(--accent) 0 2px,var(--line) 2px 4px)}
        form,nav{margin:.5rem 0}input,button{font:inherit;color:inherit;background:var(--card);
        border:1px solid var(--soft);border-radius:.25rem;padding:.25rem .6rem}input{min-width:0;width:16rem}
        #events ol{list-style:none;font-size:.925rem}#events li{padding:.2rem 0}.loud span{color:var(--warn)}
        #events time{font-variant-numeric:tabular-nums;margin-right:.5rem}
        #contents{position:sticky;top:0;z-index:1;white-space:nowrap;gap:0 1.25rem;
        margin:-.75rem 0 1rem;background:var(--back);border-bottom:1px solid var(--line);font-size:.925rem}
        #contents a{padding:.6rem 0;text-decoration:none}section{scroll-margin-top:5.5rem}
        .charts{display:grid;grid-template-columns:repeat(auto-fit,minmax(9.5rem,1fr));
        gap:1rem 1.5rem;margin-bottom:.5rem}
        figure{margin:0}figcaption{color:var(--soft);font-size:.85rem}
        figcaption b{display:block;color:var(--text);font-size:1.25rem;font-weight:400}
        figure small{display:flex;flex-wrap:wrap;justify-content:space-between;gap:0 .5rem;font-size:.75rem}
        figure svg{display:block;width:100%;height:3.75rem;border-bottom:1px solid var(--line)}
        figure path{fill:none;stroke:var(--accent);stroke-width:1.5;vector-effect:non-scaling-stroke}
        figure .area{fill:var(--accent);opacity:.15;stroke:none}
        #lost{position:sticky;top:0;z-index:2;background:var(--card);color:var(--bad);border:1px solid;
        padding:.5rem 1rem}
        small{display:block}strong{color:var(--bad);font-weight:600}
        @media(max-width:48rem){#contents{flex-wrap:nowrap;overflow-x:auto}
        table,thead,tbody{display:block}thead tr{display:flex;flex-wrap:wrap;gap:0 1rem}
        thead th{border:0;padding:.3rem 0}thead th:not(:has(a)){display:none}thead tr:has(a)::before{content:"Sort by";
        padding:.3rem 0}
        tbody tr{display:grid;grid-template-columns:repeat(2,minmax(0,1fr));overflow-wrap:anywhere;
        gap:.35rem 1rem;padding:.6rem 0;
        border-bottom:1px solid var(--line)}
        tbody th,tbody td,tbody .number{display:block;border:0;padding:0!important;text-align:left;white-space:normal}
        tbody th{grid-column:1/-1;font-weight:600}td:empty{display:none}
        td::before{content:attr(data-label);display:block;color:var(--soft);font-size:.8rem}
        #buckets tbody tr{grid-template-columns:repeat(3,minmax(0,1fr))}#buckets td:last-child{grid-column:1/-1}
        #buckets td:last-child::before{display:inline;margin-right:.4rem}
        dl{grid-template-columns:repeat(3,1fr);gap:.5rem 1rem}dd{font-size:1.1rem}}
        """

    /// The script that refreshes the page in place, and shows a banner if the server stops
    /// responding.
    static let script: HTML = """
        (() => {
          const lost = document.getElementById("lost");
          const sync = (old, now) => {
            if (old.isEqualNode(now)) return;
            if (old.nodeName !== now.nodeName) return old.replaceWith(now);
            if (old.nodeType !== 1) return void (old.nodeValue = now.nodeValue);
            if (old.open) now.open = true;
            for (const { name } of [...old.attributes]) if (!now.hasAttribute(name)) old.removeAttribute(name);
            for (const { name, value } of now.attributes)
              if (old.getAttribute(name) !== value) old.setAttribute(name, value);
            const [before, after] = [[...old.childNodes], [...now.childNodes]];
            after.forEach((node, place) => before[place] ? sync(before[place], node) : old.append(node));
            before.slice(after.length).forEach(node => node.remove());
          };
          const look = async () => {
            if (document.hidden) return;
            try {
              const answer = await fetch(location.href, { signal: AbortSignal.timeout(4000) });
              const page = new DOMParser().parseFromString(await answer.text(), "text/html");
              if (!page.getElementById("lost")) throw answer.status;
              document.title = page.title;
              for (const part of ["header", "main", "footer"])
                sync(document.querySelector(part), page.querySelector(part));
              lost.hidden = true;
            } catch {
              lost.querySelector("time").textContent = document.querySelector("header time").textContent;
              lost.hidden = false;
            }
          };
          const unfold = () =>
            document.querySelector("section:target > details:only-child")?.setAttribute("open", "");
          addEventListener("hashchange", unfold);
          addEventListener("load", unfold);
          setInterval(look, 5000);
          document.addEventListener("visibilitychange", look);
        })();
        """
}
