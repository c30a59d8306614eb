/* One lease for all volumes that a holder shares with one confirmer, which is a member's server or the leader.
 *
 * A confirmation names a term, and extends every volume that the holder got confirmed in that term.
 * Time passes for both clocks at once, and any step can be late for any time, so a pause or a partition needs no rule.
 *
 * Bounds: two volumes, X exclusions, C restarts or elections, TERMS terms, and a lease of L ticks.
 * Every other switch removes one rule; the script `check` lists them.
 */
#define each(v) for (v : 0 .. 1)
#define count(timer) timer = (timer > 0 -> timer - 1 : 0)
#define later(a, b) (a > b -> a : b)

/* The confirmer's state. A volume is `covered` while each renewal extends it, and `wait` delays its next epoch. */
byte term, usedTerms, promise, wait[2];
bool confirmable[2], covered[2], isExcluded[2];

/* The holder's state. A question has the time that is left since it was sent, and the term of its answer. */
byte asked[2], answer[2], termOf[2], grantTerm, grant, lease[2];
bool isAsking[2];

bool hasMissed[2];
byte exclusions, faults;
hidden byte i;

inline volume(v) {
  if
  :: d_step { !isAsking[v] -> isAsking[v] = 1; asked[v] = L }
  :: d_step { isAsking[v] && !answer[v] && confirmable[v] && (term || usedTerms < TERMS) ->    /* confirm */
       if
       :: !term -> usedTerms++; term = (REUSED_TERM -> 1 : usedTerms)
       :: else
       fi;
       promise = L; covered[v] = 1; answer[v] = term }
  :: d_step { answer[v] ->                                                                     /* take the answer */
       termOf[v] = answer[v]; lease[v] = later(lease[v], asked[v]);
       if
       :: asked[v] >= grant -> grant = asked[v]; grantTerm = answer[v]
       :: else
       fi;
       isAsking[v] = 0; asked[v] = 0; answer[v] = 0 }
  :: d_step { (termOf[v] == grantTerm || ANY_TERM) && grant > lease[v] ->                      /* use another volume's */
       lease[v] = grant;
       assert(!(REACH && hasMissed[1 - v] == 0 && exclusions > 1 && termOf[v] > 1)) }
  :: d_step { !isExcluded[v] && exclusions < X ->                                              /* revoke */
       exclusions++; isExcluded[v] = 1; confirmable[v] = 0;
       if
       :: covered[v] -> covered[v] = 0; term = (KEPT_TERM -> term : 0); wait[v] = (NO_WAIT -> 0 : later(wait[v], promise))
       :: else
       fi }
  :: d_step { isExcluded[v] && !wait[v] -> hasMissed[v] = 1 }                                  /* change without the holder */
  :: d_step { isExcluded[v] -> isExcluded[v] = 0; hasMissed[v] = 0 }                           /* rejoin */
  :: d_step { !isExcluded[v] -> confirmable[v] = 1 }                                           /* activate */
  fi
}

init {
end:
  do
  :: volume(0)
  :: volume(1)
  :: d_step { each(i) { assert(!lease[i] || !hasMissed[i]) }; skip }
  :: d_step { !promise -> term = (KEPT_AFTER_CLEANUP -> term : 0); each(i) { covered[i] = 0 }; skip }
  :: d_step { faults < C -> faults++; term = 0; promise = 0;                                   /* restart or election */
       each(i) { covered[i] = 0; confirmable[i] = 0; wait[i] = (NO_OPEN_WAIT -> 0 : L) }; skip }
  :: d_step { count(promise); count(grant); each(i) { count(wait[i]); count(asked[i]); count(lease[i]) }; skip }
  od
}
